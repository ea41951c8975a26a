import { expect, onTestFinished, test } from "vitest";
import { holderOfPod } from "../../../src/apps/control-plane/identity/io/enrolment/names.ts";
import { PodStates } from "../../../src/apps/control-plane/identity/io/kubernetes/pod-states.ts";
import { ENDPOINT_SLICE } from "../../../src/shared/kubernetes/core/endpoint-traffic.ts";
import { NETWORK_POLICY_KIND } from "../../../src/shared/kubernetes/core/network-policy.ts";
import { POD_KIND, type PodReadiness } from "../../../src/shared/kubernetes/core/pod-readiness.ts";
import { SERVICE_KIND } from "../../../src/shared/kubernetes/core/service-selector.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aFakeApiServer } from "../../support/kubernetes/fake-api-server.ts";

const NODE_KIND = { apiVersion: "v1", kind: "Node", plural: "nodes" };

/** A replica's view of an unready pod of the Service `site` on the node n1. */
async function aPod(isReachable = false, status: object = {}) {
  const server = await aFakeApiServer();
  const metadata = { namespace: "shop", name: "site" };
  server.put(NODE_KIND, {
    metadata: { name: "n1", labels: { "topology.kubernetes.io/zone": "z1" } },
  });
  const { uid = "" } = server.put(POD_KIND, {
    metadata: {
      ...metadata,
      labels: { "weir.mesh/agent": "true", app: "site" },
      annotations: { "weir.mesh/service": "site" },
    },
    spec: {
      nodeName: "n1",
      initContainers: [
        { name: "weir-agent", ports: [{ name: "weir-8080", containerPort: 45_001 }] },
      ],
      containers: [
        {
          name: "app",
          ports: [{ name: "web", containerPort: 8080 }],
        },
      ],
    },
    status: { podIP: "192.0.2.1", ...status },
  }).metadata as { uid?: string };
  const dialled: string[] = [];
  const probe = async ({ host, port }: { host: string; port: number }) => {
    dialled.push(`${host}:${port}`);
    return { ok: isReachable, detail: "" };
  };
  const states = new PodStates(server.client(), systemClock, { probe });
  onTestFinished(() => states.stop());
  const ask = (known?: PodReadiness) =>
    states.next(holderOfPod("shop/default", uid), known, new AbortController().signal);
  const setService = (spec: object) =>
    server.put(SERVICE_KIND, { metadata, spec: { selector: { app: "site" }, ...spec } });
  const setPolicy = (...numbers: number[]) =>
    server.put(NETWORK_POLICY_KIND, {
      metadata,
      spec: { ingress: [{ ports: numbers.map((port) => ({ port })) }] },
    });
  const becomes = (expected: object) =>
    waitUntil(async () => expect(await ask()).toMatchObject(expected));
  return { server, uid, ask, setService, setPolicy, becomes, dialled };
}

function labelled(labels: Record<string, string>) {
  return { placement: { node: "n1", zone: "z1", labels: new Map(Object.entries(labels)) } };
}

test("a pod's agent learns its zone, and each change of how its Service directs traffic", async () => {
  const { server, uid, ask, setService, becomes } = await aPod();
  setService({});
  await becomes({ state: "not-ready", ...labelled({}) });
  const waiting = ask(await ask());
  setService({ internalTrafficPolicy: "Local" });
  expect(await waiting).toMatchObject(labelled({ "kubernetes.traffic": "only=n1" }));
  const list = (...endpoints: object[]) =>
    server.put(ENDPOINT_SLICE, {
      metadata: {
        namespace: "shop",
        name: "site-a",
        labels: { "kubernetes.io/service-name": "site" },
      },
      endpoints,
    });
  list({ targetRef: { uid } }, { targetRef: { uid: "without-agent" } });
  await becomes(labelled({ "kubernetes.traffic": "only=n1 mixed=true" }));
  list({ targetRef: { uid }, conditions: { ready: false } });

  setService({ trafficDistribution: "PreferClose", sessionAffinity: "ClientIP" });
  await becomes(labelled({ "kubernetes.traffic": "affinity=10800 nodes=n1 zones=z1" }));
  list({ targetRef: { uid }, hints: { forZones: [{ name: "z1" }] } });
  await becomes(labelled({ "kubernetes.traffic": "affinity=10800 zones=z1" }));
  list(
    { targetRef: { uid } },
    { targetRef: { uid: "without-agent" }, hints: { forZones: [{ name: "z2" }] } },
  );
  await becomes(labelled({ "kubernetes.traffic": "affinity=10800 mixed=true plain=z2" }));
  list();

  const ports = [{ port: 80, targetPort: "web" }, { port: 9090 }, { port: 53, protocol: "UDP" }];
  setService({ publishNotReadyAddresses: true, ports });
  await becomes({ state: "ready", ...labelled({ "kubernetes.ports": "80=8080 9090=9090" }) });
});

test("a pod on a lost node is out of service, but its agent decides if the Service is node-local", async () => {
  const { setService, becomes } = await aPod(false, {
    initContainerStatuses: [{ name: "weir-agent", ready: true }],
    containerStatuses: [{ name: "app", ready: true }],
    conditions: [{ type: "Ready", status: "False" }],
  });
  setService({});
  await becomes({ state: "gated", current: true });
  setService({ internalTrafficPolicy: "Local" });
  await becomes({
    state: "unknown",
    current: false,
    ...labelled({ "kubernetes.traffic": "only=n1" }),
  });
});

test("a pod is blocked while a NetworkPolicy closes its inbound port", async () => {
  const { setPolicy, becomes, dialled } = await aPod();
  await becomes({ state: "not-ready" });
  expect(dialled).toEqual([]);
  setPolicy(8080);
  await becomes({
    state: "blocked",
    detail: expect.stringContaining("45001 to the NetworkPolicy site"),
  });
  setPolicy(8080, 45_001);
  await becomes({ state: "not-ready" });
});

test("a NetworkPolicy that the network does not enforce blocks no pod", async () => {
  const { setPolicy, ask, dialled } = await aPod(true);
  setPolicy(8080);
  const states = new Set();
  await waitUntil(async () => {
    states.add((await ask()).state);
    expect(dialled).toContain("192.0.2.1:45001");
  });
  expect([states.has("blocked"), (await ask()).state]).toEqual([false, "not-ready"]);
});
