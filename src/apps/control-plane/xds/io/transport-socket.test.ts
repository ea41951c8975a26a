import { expect, test } from "vitest";
import {
  registerOrders,
  XdsTestClient,
} from "../../../../../test/support/control-plane/xds-client.ts";
import { aCaller, aSecuredControlPlane } from "../../../../../test/support/identity/rights.ts";
import { Cluster } from "../../../../gen/envoy/config/cluster/v3/cluster.ts";
import type { TransportSocket } from "../../../../gen/envoy/config/core/v3/base.ts";
import { ClusterLoadAssignment } from "../../../../gen/envoy/config/endpoint/v3/endpoint.ts";
import { UpstreamTlsContext } from "../../../../gen/envoy/extensions/transport_sockets/tls/v3/tls.ts";
import { withMeshTlsMark } from "../../../../shared/core/mesh-tls.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import type { ControlPlane } from "../../start.ts";

const ORDERS = "default/orders" as ServiceKey;
const MARKED = { metadata: withMeshTlsMark(new Map()) };
const IS_ORDERS = { matchPattern: { $case: "exact", value: aCaller(ORDERS).name } };

function aClient(plane: ControlPlane, userAgent: string, hasIdentity = true) {
  const options = { userAgent, hasIdentity, name: aCaller("default/web").name };
  const client = new XdsTestClient(plane, options).ask("cluster", ORDERS).ack("cluster");
  return client.ask("endpoints", ORDERS).ack("endpoints");
}

function last(client: XdsTestClient, wanted: string): Buffer {
  return client.answers.findLast(({ type }) => type === wanted)?.resources[0] ?? Buffer.alloc(0);
}

const clusterOf = (client: XdsTestClient) => Cluster.decode(last(client, "cluster"));

const tlsOf = (socket: TransportSocket | undefined) =>
  socket?.configType && UpstreamTlsContext.decode(socket.configType.value.value);

function withOrders(mode: "permissive" | "strict", ...instances: object[]) {
  const secured = aSecuredControlPlane(mode);
  for (const [i, more] of instances.entries()) registerOrders(secured.plane, i + 1, more);
  secured.clock.advance(10);
  return secured;
}

test("a gRPC client's TLS settings verify the server's identity with a SAN matcher", () => {
  const { plane } = withOrders("permissive", MARKED);
  const { commonTlsContext } = tlsOf(clusterOf(aClient(plane, "gRPC Go")).transportSocket) ?? {};
  expect(commonTlsContext).toMatchObject({
    tlsParams: undefined,
    tlsCertificateSdsSecretConfigs: [],
    tlsCertificateProviderInstance: { instanceName: "weir-identity" },
    validationContextType: { value: { matchSubjectAltNames: [IS_ORDERS] } },
  });
});

test.each(["gRPC Go", "envoy"])(
  "the client %s gets no TLS settings if it has no client certificate",
  (userAgent) => {
    const { plane } = withOrders("strict", MARKED);
    aClient(plane, userAgent);
    expect(clusterOf(aClient(plane, userAgent, false))).toMatchObject({
      transportSocket: undefined,
      transportSocketMatches: [],
    });
  },
);

test("in strict mode, a gRPC client receives only the endpoints that accept mutual TLS", () => {
  const { plane, setMode } = withOrders("permissive", MARKED, {});
  const client = aClient(plane, "gRPC Go");
  expect(clusterOf(client).transportSocket).toBeUndefined();
  expect(client.endpoints).toBe("0 10.0.0.1:8080*100, 0 10.0.0.2:8080*100");
  setMode("strict");
  client.ack("cluster");
  expect(clusterOf(client).transportSocket).toBeDefined();
  expect(client.endpoints).toBe("0 10.0.0.1:8080*100");
});

test("Envoy uses mutual TLS for exactly the endpoints that accept it", () => {
  const ports = [{ name: "db", port: 5432, protocol: "tcp" }];
  const { plane } = withOrders("permissive", { ...MARKED, ports }, { ports });
  const proxy = aClient(plane, "envoy");
  const {
    transportSocket,
    transportSocketMatches: [mesh],
  } = clusterOf(proxy);
  expect(transportSocket).toBeUndefined();
  expect(tlsOf(mesh?.transportSocket)?.commonTlsContext).toMatchObject({
    alpnProtocols: ["weir-tcp"],
    validationContextType: {
      value: { defaultValidationContext: { matchTypedSubjectAltNames: [{ matcher: IS_ORDERS }] } },
    },
  });
  const [group] = ClusterLoadAssignment.decode(last(proxy, "endpoints")).endpoints;
  const marks = group?.lbEndpoints.map(({ metadata }) =>
    metadata?.filterMetadata.get("envoy.transport_socket_match"),
  );
  expect(marks).toEqual([{ "weir-tls": "mesh" }, undefined]);
  expect(mesh?.match).toEqual(marks?.[0]);
});

test("Envoy verifies an HTTPS backend by its name, also in strict mode", () => {
  const { plane, clock } = withOrders("strict", {});
  const spec = JSON.stringify({ serverName: "api.test", ca: "PEM" });
  plane.discovery.attach(ORDERS, [{ kind: "BackendTls", spec, revision: 1 }]);
  plane.discovery.commit();
  clock.advance(10);
  const proxy = aClient(plane, "envoy");
  expect(proxy.endpoints).toBe("0 10.0.0.1:8080*100");
  const tls = tlsOf(clusterOf(proxy).transportSocket);
  expect(tls?.sni).toBe("api.test");
  expect(tls?.commonTlsContext?.validationContextType?.value).toMatchObject({
    trustedCa: { specifier: { value: "PEM" } },
    matchTypedSubjectAltNames: [{ matcher: { matchPattern: { value: "api.test" } } }],
  });
});

test.each([
  ["grpc", true],
  ["tcp", false],
])("Envoy starts TLS for an imported TLS port with the protocol %s: %s", (protocol, isTls) => {
  const metadata = new Map([["mirrored-from", "etcd:shop"]]);
  const instances = ["grpcs", "grpc"].map((name) => ({
    metadata,
    ports: [{ name, port: 443, protocol }],
  }));
  const proxy = aClient(withOrders("permissive", ...instances).plane, "envoy");
  const { transportSocket, transportSocketMatches } = clusterOf(proxy);
  const [group] = ClusterLoadAssignment.decode(last(proxy, "endpoints")).endpoints;
  const checks = group?.lbEndpoints.map((one) => {
    const mark = one.metadata?.filterMetadata.get("envoy.transport_socket_match")?.["weir-tls"];
    const found = transportSocketMatches.find(({ match }) => match?.["weir-tls"] === mark);
    return tlsOf(found?.transportSocket ?? transportSocket)?.commonTlsContext?.validationContextType
      ?.value;
  });
  const check = {
    matchTypedSubjectAltNames: [{ matcher: { matchPattern: { value: "10.0.0.1" } } }],
  };
  expect(checks).toMatchObject([isTls ? check : undefined, undefined]);
});
