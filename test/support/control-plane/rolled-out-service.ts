import { onTestFinished } from "vitest";
import { AlarmFactsCollector } from "../../../src/apps/control-plane/alarms/alarm-facts.ts";
import type { RolloutAction } from "../../../src/apps/control-plane/rollouts/core/commands.ts";
import { DEFAULT_SETTINGS } from "../../../src/apps/control-plane/rollouts/core/rollout-spec.ts";
import { ROLLOUT_RULES } from "../../../src/diagnosis/rollout-rules.ts";
import type { RegistrationId, ServiceKey } from "../../../src/shared/core/names.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { aTrafficReport, equalLatencies } from "../telemetry/traffic-reports.ts";
import { aControlPlane, aRegisterInput } from "./control-plane.ts";

const ORDERS = "default/orders" as ServiceKey;
export const TEST_PRINCIPAL = { name: "ann", peer: "" };

/** One second of an instance's traffic. `ms` is the latency. `open` is the number of open connections. */
type Second = readonly [
  requests: number,
  failed?: number,
  ms?: number,
  open?: number,
  ejectedBy?: number,
];

/** Starts a control plane on a fake clock for rollout tests. The instances `v2` and `v2-b` of `orders` have the version `v2`. */
export function aRolloutService(...versions: string[]) {
  const clock = new FakeClock();
  const plane = aControlPlane(clock, { settleAfterMs: 0 });
  const starts = new Map<string, number>();
  let generation = 0;
  const register = (id: string): void => {
    const metadata = new Map([["version", id.replace(/-.*/, "")]]);
    if (service.isDeployment) metadata.set("kubernetes.pod", "orders-5d4f9c7b66-x7k2p");
    const health = service.sick.includes(id) ? "unhealthy" : "healthy";
    const registrationId = `${id}-${starts.get(id) ?? 0}` as RegistrationId;
    const more = {
      registrationId,
      leaseMs: 300_000,
      metadata,
      health,
      generation: ++generation,
    } as const;
    plane.replica.register(aRegisterInput({ id, ...more }));
  };
  const { rollouts } = plane.access;
  const service = {
    plane,
    clock,
    versions,
    /** Whether the instances are pods of one Kubernetes Deployment. */
    isDeployment: false,
    /** The instances that fail their health check. */
    sick: [] as string[],
    /** Advances time by `seconds`, reporting the given traffic per version each second. */
    async run(seconds: number, traffic: Record<string, Second> = {}, isServed = false) {
      for (let i = 0; i < seconds; i++) {
        const endpoints = Object.entries(traffic).map(([id, second]) => {
          const [requests, failed = 0, ms = 20, inFlight = 0, ejectedBy = 0] = second;
          return {
            id,
            succeeded: requests - failed,
            failed,
            cancelled: 0,
            inFlight,
            ejectedBy,
            ...equalLatencies(requests, ms),
          };
        });
        const names = { namespace: "default", service: "orders", source: "" };
        plane.traffic.reported(
          aTrafficReport({ ...names, endpoints, retries: 0, unavailable: 0, isServed }),
        );
        service.versions.forEach(register);
        clock.advance(1_000);
        await new Promise(setImmediate);
      }
    },
    start: (version: string, plan = {}) =>
      rollouts.start(
        TEST_PRINCIPAL,
        ORDERS,
        { ...DEFAULT_SETTINGS, stepTimeMs: 10_000, to: { version }, ...plan },
        "",
      ),
    change: (action: RolloutAction) => rollouts.change(TEST_PRINCIPAL, ORDERS, action, ""),
    apply(kind: string, spec: object, name = "orders") {
      const wanted = {
        kind,
        namespace: "default",
        name,
        spec: JSON.stringify(spec),
        etag: "",
        source: "",
      };
      return plane.access.resources.apply(TEST_PRINCIPAL, [wanted], {
        isValidateOnly: false,
        requestId: "",
      });
    },
    /** Runs one instance of each of these versions, and deregisters all other versions. */
    async runs(...ids: string[]) {
      for (const id of service.versions.filter((one) => !ids.includes(one))) {
        const registrationId = `${id}-${starts.get(id) ?? 0}`;
        void plane.replica.deregister({ service: ORDERS, instanceId: id, registrationId } as never);
        starts.set(id, (starts.get(id) ?? 0) + 1);
      }
      service.versions = ids;
      await service.run(3);
    },
    weights: () =>
      Object.fromEntries(
        plane.discovery
          .find(ORDERS)
          ?.endpoints()
          .map(({ id, weight }) => [id, weight > 0]) ?? [],
      ),
    spec: () => plane.features.open.rollouts.running.followed.get(ORDERS)?.spec,
    register,
    status: (version?: string) =>
      rollouts.get(TEST_PRINCIPAL, ORDERS, version === undefined ? undefined : { version }),
    retired: () => plane.features.open.rollouts.running.followed.get(ORDERS)?.spec.retired,
    alarms() {
      const facts = new AlarmFactsCollector(plane).facts([], []);
      return ROLLOUT_RULES.flatMap(({ id, find }) =>
        find(facts, 0)?.map(({ what }) => `${id}: ${what}`),
      );
    },
  };
  onTestFinished(() => void plane.stop());
  return service;
}

export const EQUAL_TRAFFIC = { v1: [100], v2: [100] } as const;
