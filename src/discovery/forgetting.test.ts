import { expect, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
  TestAgent,
} from "../../test/support/control-plane/control-plane.ts";
import { XdsTestClient } from "../../test/support/control-plane/xds-client.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { aTrafficReport } from "../../test/support/telemetry/traffic-reports.ts";
import { type InstanceId, type RegistrationId, serviceKey } from "../shared/core/names.ts";

const ORDERS = serviceKey("default", "orders");
const RETENTION_MS = 10_000;

function aMesh() {
  const clock = new FakeClock();
  const plane = aControlPlane(clock, { retentionMs: RETENTION_MS });
  const comeAndGo = async (registrationId: string, policy = ""): Promise<void> => {
    const input = aRegisterInput({ id: "a", registrationId: registrationId as RegistrationId });
    plane.replica.register(policy ? { ...input, defaults: { protocol: "http1", policy } } : input);
    clock.advance(10);
    const instanceId = "a" as InstanceId;
    await plane.replica.deregister({ service: ORDERS, instanceId, registrationId: "" });
  };
  return { clock, plane, comeAndGo };
}

const kindsOf = ({ updates }: TestAgent): string[] =>
  updates.map(({ kind, exists }) => (exists ? kind : "unknown"));

test("a service without instances, and all data about the service, is removed after the retention period", async () => {
  const { clock, plane, comeAndGo } = aMesh();
  await comeAndGo("a-1");
  const names = { namespace: "default", service: "orders", source: "" };
  plane.traffic.reported(aTrafficReport({ ...names, endpoints: [], retries: 0, unavailable: 1 }));
  const sizes = () => [
    plane.discovery.views().length,
    plane.traffic.store.services().length,
    plane.replica.registry.tombstones.size,
  ];
  clock.advance(RETENTION_MS - 1_000);
  expect(sizes()).toEqual([1, 1, 1]);
  clock.advance(RETENTION_MS);
  expect(sizes()).toEqual([0, 0, 0]);
});

test("a watcher of all services is told when a service is removed, and gets a snapshot when the service returns", async () => {
  const { clock, plane, comeAndGo } = aMesh();
  clock.advance(10);
  const agent = new TestAgent(plane, "gateway", false);
  agent.watch("misspelled").session.subscribeAll();
  for (const registrationId of ["a-1", "a-2"]) {
    await comeAndGo(registrationId);
    clock.advance(2 * RETENTION_MS);
    expect(plane.discovery.views()).toEqual([]);
  }
  const life = ["snapshot", "delta", "unknown"];
  expect(kindsOf(agent)).toEqual(["unknown", ...life, ...life]);
});

test("an agent stays subscribed to a service that is removed and later registered again", async () => {
  const { clock, plane, comeAndGo } = aMesh();
  clock.advance(10);
  const [named, all] = [new TestAgent(plane, "a", false).watch(), new TestAgent(plane, "b", false)];
  all.session.subscribeAll();
  await comeAndGo("a-1", "random");
  clock.advance(2 * RETENTION_MS);
  await comeAndGo("a-2");
  expect(kindsOf(named).slice(-3)).toEqual(["unknown", "delta", "delta"]);
  expect(kindsOf(all).slice(-3)).toEqual(["unknown", "snapshot", "delta"]);
  expect(named.defaults.map((defaults) => defaults?.policy)).toEqual(["random", undefined]);
});

test.each(["state", "delta"] as const)(
  "Envoy's cluster for a service without instances is removed after the retention period (%s xDS)",
  async (variant) => {
    const { clock, plane, comeAndGo } = aMesh();
    await comeAndGo("a-1");
    const proxy = new XdsTestClient(plane, { userAgent: "envoy", variant }).request("cluster");
    proxy.ack("cluster", "", []);
    clock.advance(2 * RETENTION_MS);
    expect(proxy.resourcesOf("cluster")).toEqual(["default/orders", ""]);
    expect(proxy.answers.at(-1)?.removed).toEqual(variant === "delta" ? ["default/orders"] : []);
    expect(plane.discovery.views()).toEqual([]);
    proxy.ack("cluster", "", []);
    await comeAndGo("a-2");
    expect(proxy.resourcesOf("cluster").at(-1)).toBe("default/orders");
  },
);
