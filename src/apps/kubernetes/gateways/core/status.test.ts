import { expect, test } from "vitest";
import {
  aGateway,
  aGrant,
  aRoute,
  aRuleForServices,
  aService,
  type ClusterObjects,
  GATEWAY_CLASS,
  GATEWAY_CONTROLLER,
  HTTP_LISTENER,
  httpsListener,
  translateObjects,
} from "../../../../../test/support/kubernetes/gateway-api.ts";
import type { GatewayPlan } from "./attachment.ts";
import type { Deployment, Gateway, GatewayApiRoute, StatusCondition } from "./objects.ts";
import {
  gatewayClassStatus,
  gatewayStatus,
  type ProvisionedWorkload,
  routeStatus,
} from "./status.ts";

const aDeployment = (status: Deployment["status"] & object): Deployment => ({
  metadata: { name: "edge-weir", generation: 2 },
  status: {
    observedGeneration: 2,
    replicas: 2,
    updatedReplicas: 2,
    availableReplicas: 2,
    ...status,
  },
});

const balanced = (...ingress: object[]) => ({
  ...aService("edge-weir", { type: "LoadBalancer" }),
  status: { loadBalancer: { ingress } },
});

function statusOf(
  gateway: Gateway,
  provisioned: Partial<ProvisionedWorkload> = {},
  objects: ClusterObjects = {},
) {
  const [plan] = translateObjects({ gateways: [gateway], ...objects }).gateways as [GatewayPlan];
  const running = {
    deployment: aDeployment({}),
    service: balanced({ ip: "192.0.2.1" }),
    problem: undefined,
  };
  return gatewayStatus(plan, { ...running, ...provisioned }, "now");
}

/** Summarises the conditions that report a problem. */
function faults(conditions: readonly StatusCondition[] = []): string {
  const odd = conditions.filter(({ type, reason }) => reason !== type && reason !== "NoConflicts");
  return odd.map(({ type, status, reason }) => `${type}=${status}/${reason}`).join(" ");
}

const OFF = "Programmed=False/Invalid";

test.each([
  [httpsListener("good"), ""],
  [httpsListener("other/good"), ""],
  [httpsListener("other/more"), `ResolvedRefs=False/RefNotPermitted ${OFF}`],
  [httpsListener("bad"), `ResolvedRefs=False/InvalidCertificateRef ${OFF}`],
  [httpsListener("none"), `ResolvedRefs=False/InvalidCertificateRef ${OFF}`],
  [
    httpsListener("", {
      tls: { certificateRefs: [{ name: "good", kind: "Vault" }, { name: "good" }] },
    }),
    "ResolvedRefs=False/InvalidCertificateRef",
  ],
  [httpsListener("", { tls: { options: { a: "b" } } }), `Accepted=False/UnsupportedValue ${OFF}`],
  [httpsListener("", { tls: {} }), `Accepted=False/UnsupportedValue ${OFF}`],
  [
    httpsListener("good", { port: 80 }),
    `Accepted=False/ProtocolConflict ${OFF} Conflicted=True/ProtocolConflict`,
  ],
  [httpsListener("good", { port: 15_003 }), `Accepted=False/PortUnavailable ${OFF}`],
  [httpsListener("good", { protocol: "TLS" }), `Accepted=False/UnsupportedProtocol ${OFF}`],
  [httpsListener("good", { allowedRoutes: { kinds: [{ kind: "GRPCRoute" }] } }), ""],
  [
    httpsListener("good", { allowedRoutes: { kinds: [{ group: "x", kind: "HTTPRoute" }] } }),
    `ResolvedRefs=False/InvalidRouteKinds ${OFF}`,
  ],
])("the status of the listener %j has the failed conditions %j", (listener, wanted) => {
  const grants = [aGrant("Gateway", "Secret", "good")];
  expect(
    faults(statusOf(aGateway([listener, HTTP_LISTENER]), {}, { grants }).listeners[0]?.conditions),
  ).toBe(wanted);
});

const annotated = {
  ...aGateway(),
  metadata: { name: "edge", annotations: { "weir.mesh/service-type": "Public" } },
};

test.each([
  [aGateway(), {}, ""],
  [aGateway([HTTP_LISTENER, httpsListener("bad")]), {}, "Accepted=True/ListenersNotValid"],
  [
    aGateway([{ ...HTTP_LISTENER, protocol: "UDP" }]),
    {},
    `Accepted=False/ListenersNotValid ${OFF}`,
  ],
  [aGateway([HTTP_LISTENER], { addresses: [{}] }), {}, `Accepted=False/UnsupportedAddress ${OFF}`],
  [aGateway([HTTP_LISTENER], { tls: { frontend: {} } }), {}, `Accepted=False/Invalid ${OFF}`],
  [
    aGateway([HTTP_LISTENER], { allowedListeners: { namespaces: { from: "All" } } }),
    {},
    `Accepted=False/Invalid ${OFF}`,
  ],
  [
    aGateway([HTTP_LISTENER], { infrastructure: { parametersRef: {} } }),
    {},
    `Accepted=False/InvalidParameters ${OFF}`,
  ],
  [annotated, {}, `Accepted=False/InvalidParameters ${OFF}`],
  [aGateway(), { deployment: undefined }, "Programmed=False/Pending"],
  [aGateway(), { deployment: aDeployment({ replicas: 3 }) }, "Programmed=False/Pending"],
  [aGateway(), { service: balanced({}) }, "Programmed=False/AddressNotAssigned"],
  [
    aGateway(),
    { problem: { reason: "NoResources", message: "quota" } },
    "Programmed=False/NoResources",
  ],
])(
  "the status of the Gateway %j with the workload %j has the failed conditions %j",
  (gateway, provisioned, wanted) => {
    expect(faults(statusOf(gateway, provisioned).conditions)).toBe(wanted);
  },
);

test("a Gateway stays Programmed while its pods are replaced without a change to the Gateway", () => {
  const gateway = { ...aGateway(), status: statusOf(aGateway()) };
  expect(statusOf(gateway, { deployment: aDeployment({ replicas: 3 }) })).toEqual(gateway.status);
});

test("a Gateway's status lists its Service's addresses, and counts each attached route once", () => {
  const routes = [
    aRoute("web", [aRuleForServices("a")], {
      parentRefs: [{ name: "edge" }, { name: "edge", port: 80 }],
    }),
  ];
  expect(
    statusOf(aGateway(), { service: balanced({ hostname: "lb.example" }) }, { routes }),
  ).toMatchObject({
    addresses: [{ type: "Hostname", value: "lb.example" }],
    listeners: [
      { attachedRoutes: 1, supportedKinds: [{ kind: "HTTPRoute" }, { kind: "GRPCRoute" }] },
    ],
  });
  const service = aService("edge-weir", { clusterIP: "10.96.0.9" });
  expect(statusOf(aGateway(), { service }).addresses).toEqual([
    { type: "IPAddress", value: "10.96.0.9" },
  ]);
});

test("a GatewayClass with parametersRef is rejected, and so are its Gateways", () => {
  const own = { ...GATEWAY_CLASS, spec: { ...GATEWAY_CLASS.spec, parametersRef: { name: "a" } } };
  expect(faults(gatewayClassStatus(own, "now").conditions)).toBe(
    "Accepted=False/InvalidParameters",
  );
  expect(faults(statusOf(aGateway(), {}, { classes: [own] }).conditions)).toContain(
    "InvalidParameters",
  );
});

test("updating a route's status keeps the entries of other controllers", () => {
  const statusAt = (route: GatewayApiRoute, now: string) =>
    routeStatus(
      route,
      translateObjects({ routes: [route] }).verdicts.get(route) ?? [],
      GATEWAY_CONTROLLER,
      now,
    );
  const theirs = {
    parentRef: { name: "theirs" },
    controllerName: "example.com/other",
    conditions: [],
  };
  const first = statusAt(
    aRoute("web", [aRuleForServices("a"), { filters: [{ type: "ExternalAuth" }] }]),
    "first",
  );
  expect(faults(first.parents[0]?.conditions)).toBe("PartiallyInvalid=True/UnsupportedValue");
  const status = { parents: [...first.parents, theirs] };
  const [own, other] = statusAt(
    { ...aRoute("web", [aRuleForServices("none")]), status },
    "second",
  ).parents;
  expect(own?.conditions.map((one) => `${one.type} ${one.lastTransitionTime}`)).toEqual([
    "Accepted first",
    "ResolvedRefs second",
  ]);
  expect(other).toBe(theirs);
  expect(statusAt({ ...aRoute("web", [], { parentRefs: [] }), status }, "third").parents).toEqual([
    theirs,
  ]);
});
