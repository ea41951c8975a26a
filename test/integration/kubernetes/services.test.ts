import { expect, onTestFinished, test } from "vitest";
import { controllerConfigFrom } from "../../../src/apps/kubernetes/config.ts";
import type {
  ServiceObject,
  SliceObject,
} from "../../../src/apps/kubernetes/services/core/objects.ts";
import { startServiceSync } from "../../../src/apps/kubernetes/services/start.ts";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { createClientDependencies } from "../../../src/client/system-dependencies.ts";
import type { Instance } from "../../../src/shared/core/instance.ts";
import { MetricsBuilder } from "../../../src/shared/core/metrics-text.ts";
import { ENDPOINT_SLICE } from "../../../src/shared/kubernetes/core/endpoint-traffic.ts";
import { POD_KIND } from "../../../src/shared/kubernetes/core/pod-readiness.ts";
import { SERVICE_KIND } from "../../../src/shared/kubernetes/core/service-selector.ts";
import type { Clock } from "../../../src/shared/timing/clock.ts";
import { repeatEvery } from "../../../src/shared/timing/repeat.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import {
  aControlPlane,
  aRegisterInput,
  quietLog,
} from "../../support/control-plane/control-plane.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aCaller } from "../../support/identity/rights.ts";
import { aFakeApiServer, kubernetesErrorReply } from "../../support/kubernetes/fake-api-server.ts";
import { aPod, aService, aSlice } from "../../support/kubernetes/service-objects.ts";
import { aControlPlaneServer } from "../../support/mesh/mesh.ts";
import { anInstance } from "../../support/registry/builders.ts";
import { metricsText } from "../../support/telemetry/metrics-text.ts";

/**
 * Tests the controller with a real control plane and a fake API server. `test:conformance -- kubernetes-services` uses
 * a real API server.
 */

const EXPORTED = { "weir.mesh/export": "true" };

/** A clock that makes delays of up to 2 s twenty times shorter, and can jump forward. */
class AcceleratedClock implements Clock {
  #skippedMs = 0;
  #tickCount = 0;
  readonly nowMs = () => systemClock.nowMs() + this.#skippedMs;
  readonly wallMs = () => systemClock.wallMs() + this.#skippedMs;

  after(delayMs: number, task: () => void): () => void {
    return systemClock.after(delayMs > 2_000 ? delayMs : delayMs / 20, () => {
      if (delayMs === 1_000) this.#tickCount++;
      task();
    });
  }

  skipGracePeriod(): Promise<void> {
    return this.skip(31_000);
  }

  /** Lets controllers reconcile, jumps forward, and lets them reconcile again. */
  async skip(skippedMs: number): Promise<void> {
    for (const ms of [0, skippedMs]) {
      this.#skippedMs += ms;
      const enough = this.#tickCount + 3;
      await waitUntil(() => expect(this.#tickCount).toBeGreaterThanOrEqual(enough));
    }
  }
}

async function aFixture() {
  const [kubernetes, plane] = await Promise.all([aFakeApiServer(), aControlPlaneServer()]);
  const api = connectApi(plane.address);
  onTestFinished(() => api.close());
  const clock = new AcceleratedClock();
  const warnings: string[] = [];
  const log = { ...quietLog, warn: (fields: object) => void warnings.push(JSON.stringify(fields)) };
  const hosts = new Map<string, string[]>();
  for (const name of ["p1", "p2", "p3"]) kubernetes.put(POD_KIND, aPod(name));

  function aController(flags: Record<string, string> = {}, awaitsRequired = false) {
    const config = controllerConfigFrom({
      flags: { controlPlane: plane.address, ...flags },
      env: {},
    });
    const addresses = async (host: string) => hosts.get(host) ?? Promise.reject(new Error("no"));
    const fixture = {
      ...createClientDependencies({}, "test", log),
      clock,
      kubernetes: kubernetes.client(clock),
      nameResolver: { addresses },
      ofPods: () => ({ controlPlane: [], pin: undefined }),
      checkCertificate: () => undefined,
    };
    const controller = startServiceSync(config, fixture, { awaitsRequired });
    onTestFinished(() => controller.stop());
    return controller;
  }

  async function inWeir(expected: string, service = "shop"): Promise<void> {
    const list = async () => {
      const request = { namespace: "default", service, metadata: new Map() };
      const listed = await api.registry.listInstances(request).catch(() => ({ instances: [] }));
      return listed.instances
        .map(({ instance, state }) => `${instance.id.split("@")[0]}:${state}`)
        .join(" ");
    };
    await waitUntil(async () => expect(await list()).toBe(expected));
  }

  async function inKubernetes(expected: string): Promise<void> {
    const list = () =>
      kubernetes
        .all<SliceObject>(ENDPOINT_SLICE)
        .filter(({ metadata }) => metadata.name.includes("-weir-"))
        .flatMap(({ endpoints }) => endpoints ?? [])
        .map(({ addresses, conditions }) => `${addresses}${conditions?.ready ? "" : "!"}`)
        .sort()
        .join(" ");
    await waitUntil(() => expect(list()).toBe(expected));
  }

  async function register(id: string, value: string, more: Partial<Instance> = {}) {
    const address = { kind: value.endsWith(".test") ? "hostname" : "ip", value } as const;
    const instance = anInstance({ service: "shop", address, leaseMs: 300_000, ...more, id });
    await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
  }

  const lease = (instanceId: string) => ({
    namespace: "default",
    service: "shop",
    instanceId,
    registrationId: "",
  });

  /** Drains an instance until the outcome and its details match, while the controllers' waits pass. */
  async function drained(instanceId: string, expected: RegExp, service = "shop"): Promise<void> {
    await waitUntil(async () => {
      const request = { lease: { ...lease(instanceId), service }, deadlineMs: 1 };
      await api.registry.drain(request);
      await clock.skip(4_000);
      const { outcome, pending } = await api.registry.drain(request);
      expect(`${outcome}: ${pending.map(({ detail }) => detail).join("; ")}`).toMatch(expected);
    });
  }

  const parts = { kubernetes, plane, api, clock, warnings, hosts, drained };
  return { ...parts, aController, inWeir, inKubernetes, register, lease };
}

test("the Kubernetes controller imports pods and exports other instances, without copying either back", async () => {
  const { kubernetes, api, clock, aController, inWeir, inKubernetes, register, lease } =
    await aFixture();
  kubernetes.put(SERVICE_KIND, aService("shop", { "weir.mesh/import": "true", ...EXPORTED }));
  kubernetes.put(ENDPOINT_SLICE, aSlice("shop-a", "p1 p2?"));
  const [controller] = [aController(), aController()];
  await register("vm", "192.0.2.50");
  await inWeir("p1:healthy p2:unhealthy vm:healthy");
  await inKubernetes("192.0.2.50");
  const text = new MetricsBuilder();
  await waitUntil(() => expect(controller?.whyNotReady()).toEqual([]));
  controller?.writeMetrics(text);
  expect(metricsText(text.families)).toContain('weir_kubernetes_endpoints{direction="import"} 2');

  kubernetes.put(ENDPOINT_SLICE, aSlice("shop-a", "p1! p2 p3"));
  await api.registry.drain({ lease: lease("vm"), deadlineMs: 0 });
  await inWeir("p1:draining p2:healthy p3:healthy vm:draining");
  await inKubernetes("192.0.2.50!");

  // A new pod reuses the name and address of the terminated pod. The operator's drain remains in effect.
  await api.registry.drain({ lease: lease("p3@kubernetes"), deadlineMs: 0 });
  kubernetes.put(ENDPOINT_SLICE, aSlice("shop-a", "p1 p3"));
  await api.registry.deregister({ lease: lease("vm") });
  await inWeir("p1:healthy p3:draining");
  await clock.skipGracePeriod();
  await inWeir("p1:healthy p3:draining");
  await inKubernetes("");
  kubernetes.delete(SERVICE_KIND, "default/shop");
  await inWeir("");
});

test("a controller removes its pods that ended while no controller ran, but not the pods of another cluster [full]", async () => {
  const { kubernetes, api, clock, aController, inWeir, inKubernetes, register, lease } =
    await aFixture();
  for (const name of ["shop", "cart"]) {
    kubernetes.put(SERVICE_KIND, aService(name, { "weir.mesh/import": "true", ...EXPORTED }));
    kubernetes.put(ENDPOINT_SLICE, aSlice(`${name}-a`, "p1 p2"));
  }
  await register("vm", "192.0.2.50");
  await register("w1", "192.0.2.60", {
    metadata: new Map([["kubernetes.cluster", "west"]]).set("kubernetes.pod", "w1"),
  });
  const first = aController();
  await inWeir("p1:healthy p2:healthy", "cart");
  await inKubernetes("192.0.2.50");
  await first.stop();
  await inWeir("p1:healthy p2:healthy vm:healthy w1:healthy");

  kubernetes.put(ENDPOINT_SLICE, aSlice("shop-a", "p2 p3"));
  kubernetes.delete(SERVICE_KIND, "default/cart");
  await api.registry.deregister({ lease: lease("vm") });
  // Adds a leftover slice for a service that is unknown to Weir.
  const [slice] = kubernetes
    .all<SliceObject>(ENDPOINT_SLICE)
    .filter((one) => one.metadata.ownerReferences);
  const labels = { ...slice?.metadata.labels, "kubernetes.io/service-name": "old" };
  kubernetes.put(SERVICE_KIND, aService("old", EXPORTED));
  kubernetes.put(ENDPOINT_SLICE, {
    ...slice,
    metadata: { namespace: "default", name: "old-weir-1", labels },
  });
  aController();
  await inWeir("p1:healthy p2:healthy p3:healthy w1:healthy");
  await clock.skipGracePeriod();
  await clock.skipGracePeriod();
  await inWeir("p2:healthy p3:healthy w1:healthy");
  await inWeir("", "cart");
  await inKubernetes("");
});

test("the controller keeps its pods registered while the Kubernetes API server is down [full]", async () => {
  const { kubernetes, plane, clock, aController, inWeir } = await aFixture();
  kubernetes.put(SERVICE_KIND, aService("shop"));
  kubernetes.put(ENDPOINT_SLICE, aSlice("shop-a", "p1 p2"));
  aController();
  await inWeir("p1:healthy p2:healthy");
  kubernetes.stop();
  const late = aController();
  await clock.skipGracePeriod();
  await inWeir("p1:healthy p2:healthy");
  expect(late.whyNotReady().join()).toContain("services: cannot use the Kubernetes API");

  await plane.stop();
  await aControlPlaneServer({ listen: plane.address, settleAfter: "5m" });
  await inWeir("p1:healthy p2:healthy");
  kubernetes.put(ENDPOINT_SLICE, aSlice("shop-a", "p2 p3"));
  kubernetes.compact();
  await kubernetes.start();
  await inWeir("p2:healthy p3:healthy");
});

test("EndpointSlices are kept while the control plane is down or unsettled, and while a host name does not resolve [full]", async () => {
  const { kubernetes, plane, clock, hosts, warnings, aController, inKubernetes, register } =
    await aFixture();
  kubernetes.put(SERVICE_KIND, aService("shop", EXPORTED));
  hosts.set("vm.test", ["192.0.2.50"]);
  await register("vm", "vm.test");
  const first = aController();
  await inKubernetes("192.0.2.50");
  await first.stop();
  hosts.clear();
  aController();
  await waitUntil(() => expect(warnings.join()).toContain("cannot resolve vm.test"));
  await clock.skipGracePeriod();
  await plane.stop();
  await aControlPlaneServer({ listen: plane.address, settleAfter: "5m" });
  const late = aController();
  await waitUntil(() => expect(late.whyNotReady()).toEqual([]));
  await clock.skipGracePeriod();
  await inKubernetes("192.0.2.50");
});

test("the controller exports Weir services as Kubernetes Services, without modifying Services that others created", async () => {
  const { kubernetes, clock, warnings, aController, inKubernetes, register } = await aFixture();
  const theirs = kubernetes.put(SERVICE_KIND, aService("cart", {}));
  await register("vm", "192.0.2.50");
  await register("vm", "192.0.2.51", { service: "cart" });
  const first = aController({ exportServices: "default/*" });
  await inKubernetes("192.0.2.50");
  await waitUntil(() => expect(warnings.join()).toMatch(/default\/cart.*is left alone/));
  await register("vm2", "192.0.2.52", { ports: [{ name: "db", port: 5432, protocol: "tcp" }] });
  const ports = () =>
    kubernetes.all<ServiceObject>(SERVICE_KIND)[1]?.spec?.ports?.map(({ port }) => port);
  await waitUntil(() => expect(ports()).toEqual([80, 5432]));
  await first.stop();

  const next = aController();
  await waitUntil(() => expect(next.whyNotReady()).toEqual([]));
  await clock.skipGracePeriod();
  await waitUntil(() => expect(kubernetes.all(SERVICE_KIND)).toEqual([theirs]));
  await inKubernetes("");
});

test("an exported Service follows a Route that is older than the controller, and each later one [full]", async () => {
  const { kubernetes, api, aController, inKubernetes, register } = await aFixture();
  const routeTo = (version: string) => {
    const name = { kind: "Route", namespace: "default", name: "shop" };
    const spec = JSON.stringify({ backends: [{ subset: { version } }] });
    const resources = [{ name, spec, etag: "", revision: 0n, changedAt: undefined, changedBy: "" }];
    return api.resources.applyResources({
      resources,
      validateOnly: false,
      requestId: "",
      sources: [],
    });
  };
  kubernetes.put(SERVICE_KIND, aService("shop", EXPORTED));
  for (const n of [1, 2])
    await register(`vm${n}`, `192.0.2.${n}`, { metadata: new Map([["version", `v${n}`]]) });
  await routeTo("v1");
  aController();
  await inKubernetes("192.0.2.1 192.0.2.2!");
  await routeTo("v2");
  await inKubernetes("192.0.2.1! 192.0.2.2");
});

test("an EndpointSlice is kept until its replacement has been written [full]", async () => {
  const { kubernetes, warnings, aController, inKubernetes, register, clock } = await aFixture();
  kubernetes.put(SERVICE_KIND, aService("shop", EXPORTED));
  await register("vm", "192.0.2.50");
  aController();
  await inKubernetes("192.0.2.50");
  kubernetes.intercept = ({ method }) =>
    method === "PATCH" ? kubernetesErrorReply(403, "no quota") : undefined;
  await register("vm", "2001:db8::50", { registrationId: "next" as Instance["registrationId"] });
  await waitUntil(() => expect(warnings.join()).toMatch(/no quota.*it stays/));
  await inKubernetes("192.0.2.50");
  kubernetes.intercept = () => undefined;
  await clock.skipGracePeriod();
  await inKubernetes("2001:db8::50");
});

test("drains and maintenance wait until the EndpointSlice has the change [full]", async () => {
  const { kubernetes, api, aController, inKubernetes, register, drained } = await aFixture();
  kubernetes.put(SERVICE_KIND, aService("shop", EXPORTED));
  await register("vm", "192.0.2.50");
  await register("vm2", "192.0.2.51");
  aController();
  await inKubernetes("192.0.2.50 192.0.2.51");
  const refuseWrites: typeof kubernetes.intercept = ({ method }) =>
    method === "PATCH" ? kubernetesErrorReply(403, "no quota") : undefined;
  kubernetes.intercept = refuseWrites;
  await drained("vm", /^deadline: .*still lists the instance as ready/);
  kubernetes.intercept = () => undefined;
  await drained("vm", /^safe: .*may have kept a connection/);
  await inKubernetes("192.0.2.50! 192.0.2.51");

  kubernetes.intercept = refuseWrites;
  const target = { machine: "192.0.2.50", namespace: "", service: "", instanceId: "" };
  const request = { target, addresses: [], reason: "", allowEmpty: false };
  await api.maintenance.startMaintenance({ ...request, deadline: { seconds: 0n, nanos: 0 } });
  await drained("vm", /^deadline: .*still lists the instance as a last resort/);
  kubernetes.intercept = () => undefined;
  await drained("vm", /^safe: .+/);
  const listed = kubernetes.all<SliceObject>(ENDPOINT_SLICE)[0]?.endpoints;
  expect(listed?.map(({ conditions }) => conditions?.serving)).toEqual([false, true]);
});

test("a drain waits while kube-proxy has no other endpoint, but only for an exported Service [full]", async () => {
  const { kubernetes, aController, inKubernetes, register, drained } = await aFixture();
  kubernetes.put(SERVICE_KIND, aService("shop", EXPORTED));
  await register("vm", "192.0.2.50");
  await register("vm", "192.0.2.70", { service: "cart" });
  aController();
  await inKubernetes("192.0.2.50");
  await drained("vm", /^safe: $/, "cart");
  await drained("vm", /^deadline: no other instance can take the requests[^;]*; start[^;]*$/);
  // A pod of another cluster is a replacement for agents, but is never exported.
  await register("w1", "192.0.2.60", { metadata: new Map([["kubernetes.pod", "w1"]]) });
  await drained("vm", /^deadline: .*has no other ready endpoint/);
  kubernetes.put(ENDPOINT_SLICE, aSlice("shop-a", "p1"));
  await drained("vm", /^safe: .+/);
  kubernetes.put(SERVICE_KIND, aService("shop", {}));
  await drained("w1", /^safe: $/);
});

test("a drain waits for a stopped controller, until another controller has updated the EndpointSlice [full]", async () => {
  const { kubernetes, clock, aController, inKubernetes, register, drained } = await aFixture();
  kubernetes.put(SERVICE_KIND, aService("shop", EXPORTED));
  await register("vm", "192.0.2.50");
  await register("vm2", "192.0.2.51");
  await register("vm3", "192.0.2.52");
  const first = aController();
  await drained("vm3", /^safe: .+/);
  await first.stop();
  // `skip` counts ticks, and no controller is left to cause them.
  onTestFinished(repeatEvery(clock, 1_000, () => undefined));
  // Unlike the wait for a disconnected caller, this reason has no time limit.
  await drained("vm", /^deadline: .*no controller .* weir delete mirror default\/kubernetes/);
  aController();
  await drained("vm", /^safe: .+/);
  await inKubernetes("192.0.2.50! 192.0.2.51 192.0.2.52!");
});

test("a restarted controller keeps a Service imported until it knows whether the Service is still needed [full]", async () => {
  const { kubernetes, clock, aController, inWeir } = await aFixture();
  kubernetes.put(SERVICE_KIND, aService("shop", {}));
  kubernetes.put(ENDPOINT_SLICE, aSlice("shop-a", "p1"));
  const first = aController({}, true);
  first.require(new Set(["default/shop"]));
  await inWeir("p1:healthy");
  await first.stop();
  const next = aController({}, true);
  kubernetes.put(ENDPOINT_SLICE, aSlice("shop-a", "p1 p2"));
  await inWeir("p1:healthy p2:healthy");
  await clock.skipGracePeriod();
  await inWeir("p1:healthy p2:healthy");
  next.require(new Set());
  await inWeir("");
});

test("while the Kubernetes controller is down, a service keeps its last pod after the others expire", () => {
  const clock = new FakeClock();
  const { registry } = aControlPlane(clock).access;
  // The pods register during the minute after the controller's last lease renewal.
  const records = Array.from({ length: 6 }, (_, i) => {
    clock.advance(10_000);
    const address = { kind: "ip", value: `192.0.2.${i + 1}` } as const;
    const pod = aRegisterInput({ id: `p${i}`, address, leaseMs: 300_000 });
    return registry.register(aCaller("operator/controller"), () => pod);
  });
  const countAfter = (minutes: number): number => {
    clock.advance(minutes * 60_000);
    return records.filter(({ isGone }) => !isGone).length;
  };
  expect([countAfter(13), countAfter(30)]).toEqual([6, 1]);
});

test("an exportServices pattern without a namespace is rejected, and the error shows the expected form", () => {
  const flags = { exportServices: "billing" };
  expect(() => controllerConfigFrom({ flags, env: {} })).toThrow("write NAMESPACE/SERVICE");
});
