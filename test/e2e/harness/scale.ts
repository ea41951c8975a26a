import { availableParallelism } from "node:os";
import type { LoadTestReport } from "../../support/load/load-protocol.ts";
import {
  FULL_OUTAGE_SCALE,
  FULL_PARTITION_SCALE,
  FULL_REPLICA_SCALE,
  type NatsOutageScale,
  type PartitionScale,
  type ReplicaFaultScale,
  SMALL_OUTAGE_SCALE,
  SMALL_PARTITION_SCALE,
  SMALL_REPLICA_SCALE,
} from "./cluster-scale.ts";

/** The size parameters of the end-to-end runs. */
export interface RunScale {
  /** Runs fewer steps, and skips checks that depend on the machine's speed. */
  readonly isSmall: boolean;
  readonly instances: number;
  readonly requestsPerSecond: number;
  /** The share of requests that take two seconds. */
  readonly slowShare: number;
  /** The duration of the control plane outage in the `headless` run. */
  readonly headlessMs: number;
  /** The server's `--settle-after`, or `undefined` for the default. */
  readonly settleAfter: string | undefined;
  /** The lease duration of the instances in the `kill` and `headless` runs. */
  readonly leaseMs: number;
  /** The number of hosts, each with its agent, that are killed at the end of the `kill` run. */
  readonly hostDeaths: number;
  /** Whether the `drain` run kills a replica. The drain then waits 30 s for that replica's agents. */
  readonly replicaDies: boolean;
  /** The number of clients with cookies in the `sessions` run. */
  readonly sessions: number;
  readonly grpc: GrpcScale;
  readonly xds: XdsScale;
  readonly leave: LeaveScale;
  readonly replicas: ReplicaFaultScale;
  readonly natsOutage: NatsOutageScale;
  readonly partition: PartitionScale;
  readonly dashboard: DashboardScale;
  /** With `isSmall`, the `alarms` run injects one fault instead of twelve. */
  readonly alarms: { readonly isSmall: boolean };
  /** The `regions` and `incidents` runs share the seed. With `isSmall`, the `nemesis` run injects a few fixed faults instead. */
  readonly nemesis: {
    readonly seed: number;
    readonly isSmall: boolean;
    readonly hasOwnNats?: boolean;
  };
  /** The number of service names that the `soak` run creates and removes. */
  readonly soakNames: number;
  /** The number of workers per agent in the `deploy` run. Default: 1. */
  readonly workers?: number;
  /** The only suite or part to run. Default: all. */
  readonly only?: string | undefined;
  /** Whether the `compose` run leaves its containers running. */
  readonly keepsContainers?: boolean;
  /**
   * Options of the `upgrade` run. `checkout` is used instead of the previous release from the git history. The `incidents` run
   * measures its build instead of the current sources.
   */
  readonly upgrade?: { readonly checkout: string | undefined; readonly agentsFirst: boolean };
}

interface DashboardScale {
  /** The number of services, at most 50. */
  readonly services: number;
  readonly instancesEach: number;
  /** The folder for the screenshots of docs/tasks/dashboard.md. Default: no screenshots. */
  readonly pictures?: string;
}

interface GrpcScale {
  readonly instances: number;
  /** The number of calls per client in the check that one connection's calls are spread evenly. */
  readonly equalCalls: number;
  /** Whether to include the Go programs if Go is installed. The first build takes up to two minutes. */
  readonly withGo: boolean;
}

interface XdsScale {
  /** The xDS clients to test, if installed: `python`, `node`, `go`, `java` and `envoy`. */
  readonly clients: readonly string[];
  /** The number of instances that the `xds-deploy` run replaces. */
  readonly instances: number;
}

interface LeaveScale {
  /** Whether to include frameworks that must be installed first. */
  readonly withInstalled: boolean;
  /** The number of times that each program is replaced. */
  readonly deploys: number;
}

/** The share of requests that take two seconds, so that drains and graceful shutdowns have requests to wait for. */
export const SLOW_SHARE = 0.02;

/** The full scale, which `npm run e2e` uses. */
export const FULL_SCALE: RunScale = {
  isSmall: false,
  instances: 10,
  requestsPerSecond: 1_200,
  slowShare: SLOW_SHARE,
  headlessMs: 60_000,
  settleAfter: undefined,
  leaseMs: 15_000,
  hostDeaths: 2,
  replicaDies: true,
  sessions: 10_000,
  grpc: { instances: 5, equalCalls: 10_000, withGo: true },
  // The JVM starts first. Beside the load of other clients, it spends its first deadlines on loading classes.
  xds: { clients: ["java", "python", "node", "go", "envoy"], instances: 10 },
  leave: { withInstalled: true, deploys: 5 },
  replicas: FULL_REPLICA_SCALE,
  natsOutage: FULL_OUTAGE_SCALE,
  partition: FULL_PARTITION_SCALE,
  dashboard: { services: 50, instancesEach: 4 },
  alarms: { isSmall: false },
  nemesis: { seed: 1, isSmall: false },
  soakNames: 100_000,
};

/** A reduced scale for the regular test suite. Each run takes at most a minute. */
export const SMALL_SCALE: RunScale = {
  isSmall: true,
  instances: 3,
  requestsPerSecond: 100,
  // At the low rate, a larger share keeps a slow request in flight at each instance.
  slowShare: 2 * SLOW_SHARE,
  headlessMs: 6_000,
  settleAfter: "1s",
  leaseMs: 5_000,
  hostDeaths: 1,
  replicaDies: false,
  sessions: 500,
  grpc: { instances: 3, equalCalls: 300, withGo: false },
  xds: { clients: ["python", "node", "envoy"], instances: 2 },
  leave: { withInstalled: false, deploys: 1 },
  replicas: SMALL_REPLICA_SCALE,
  natsOutage: SMALL_OUTAGE_SCALE,
  partition: SMALL_PARTITION_SCALE,
  dashboard: { services: 10, instancesEach: 3 },
  alarms: { isSmall: true },
  nemesis: { seed: 1, isSmall: true },
  soakNames: 10_000,
};

/** The result that a run with `--json` prints as its last line. */
export interface RunResult {
  readonly name: string;
  readonly cores: number;
  readonly figures: Readonly<Record<string, number>>;
  readonly peers: Readonly<Record<string, number>>;
}

export interface RunOutcome {
  readonly result: RunResult;
  /** Descriptions of the failed expectations. Empty if the run passed. */
  readonly shortfalls: readonly string[];
}

export function buildRunOutcome(
  name: string,
  figures: Record<string, number>,
  shortfalls: readonly string[],
): RunOutcome {
  const result = { name, cores: availableParallelism(), figures, peers: {} };
  return { result, shortfalls };
}

/** The service under load, which requests select through the `Host` header. */
export const LOADED_SERVICE = "orders";
export const SERVICE_HOST = "orders.weir";

/** Formats the first ten failures, one per line. */
export function loadFailureLines(report: LoadTestReport): string[] {
  return report.failures.slice(0, 10).map((failure) => {
    const took = failure.endMs - failure.startMs;
    const at = new Date(failure.startMs).toISOString();
    return `${at} ${failure.method} by ${failure.target} from ${failure.instance || "?"} after ${took} ms: ${failure.error}`;
  });
}

/** Returns an error message if the achieved request rate is below `wanted`, which invalidates the run. */
export function checkRequestRate(report: LoadTestReport, wanted: number): string[] {
  const rate = report.requests / report.seconds;
  return rate >= wanted ? [] : [`the load was ${rate.toFixed(0)} requests/s instead of ${wanted}`];
}
