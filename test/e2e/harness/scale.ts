import { availableParallelism } from "node:os";
import type { LoadReport } from "../../support/load/load-protocol.ts";
import {
  FULL_NATS_OUTAGE,
  FULL_PARTITION,
  FULL_REPLICAS,
  type NatsOutageScale,
  type PartitionScale,
  type ReplicasScale,
  SMALL_NATS_OUTAGE,
  SMALL_PARTITION,
  SMALL_REPLICAS,
} from "./cluster-scale.ts";

/** How large a run is. */
export interface Scale {
  /** Fewer steps, and no figure that depends on the machine's speed is judged. */
  readonly isSmall: boolean;
  readonly instances: number;
  readonly requestsPerSecond: number;
  /** How long the control plane is dead in `headless`. */
  readonly headlessMs: number;
  /** The server's `--settle-after`; `undefined` is its default. */
  readonly settleAfter: string | undefined;
  /** Of the instances in `kill`. */
  readonly leaseMs: number;
  /** How many hosts, agent included, die at the end of `kill`. */
  readonly hostDeaths: number;
  /** Whether a replica is killed in `drain`, for whose agents the drain then waits half a minute. */
  readonly replicaDies: boolean;
  /** Clients with cookies in `sessions`. */
  readonly sessions: number;
  readonly grpc: GrpcScale;
  readonly xds: XdsScale;
  readonly leave: LeaveScale;
  readonly replicas: ReplicasScale;
  readonly natsOutage: NatsOutageScale;
  readonly partition: PartitionScale;
  readonly dashboard: DashboardScale;
  /** Small: one fault instead of twelve. */
  readonly alarms: { readonly isSmall: boolean };
  /** Small: two fixed faults instead of those of the seed. */
  readonly nemesis: {
    readonly seed: number;
    readonly isSmall: boolean;
    readonly hasOwnNats?: boolean;
  };
  /** How many service names come and go in `soak`. */
  readonly soakNames: number;
  /** Of each agent in `deploy`. Default: 1. */
  readonly workers?: number;
  /** The one suite that `conformance` runs. Default: all. */
  readonly only?: string | undefined;
  /** `checkout` replaces the release from the git history. */
  readonly upgrade?: { readonly checkout: string | undefined; readonly agentsFirst: boolean };
}

interface DashboardScale {
  /** At most 50. */
  readonly services: number;
  readonly instancesEach: number;
  /** Where pictures of the views go, for docs/tasks/dashboard.md. Default: none are taken. */
  readonly pictures?: string;
}

interface GrpcScale {
  readonly instances: number;
  /** How many calls of each client, on one connection, must be shared equally. */
  readonly equalCalls: number;
  /** Where Go is installed. Its first build takes up to two minutes. */
  readonly withGo: boolean;
}

interface XdsScale {
  /** `python`, `node`, `go`, `java` and `envoy`, as far as they are installed. */
  readonly clients: readonly string[];
  /** How many are replaced in `xds-deploy`. */
  readonly instances: number;
}

interface LeaveScale {
  /** Whether frameworks take part that have to be installed, or only what every machine has. */
  readonly withInstalled: boolean;
  /** How often each program is replaced. */
  readonly deploys: number;
}

/** For `npm run e2e`. */
export const FULL_SCALE: Scale = {
  isSmall: false,
  instances: 10,
  requestsPerSecond: 1_200,
  headlessMs: 60_000,
  settleAfter: undefined,
  leaseMs: 15_000,
  hostDeaths: 2,
  replicaDies: true,
  sessions: 10_000,
  grpc: { instances: 5, equalCalls: 10_000, withGo: true },
  xds: { clients: ["python", "node", "go", "java", "envoy"], instances: 10 },
  leave: { withInstalled: true, deploys: 5 },
  replicas: FULL_REPLICAS,
  natsOutage: FULL_NATS_OUTAGE,
  partition: FULL_PARTITION,
  dashboard: { services: 50, instancesEach: 4 },
  alarms: { isSmall: false },
  nemesis: { seed: 1, isSmall: false },
  soakNames: 100_000,
};

/** The same in a minute at most, for every run of the tests. */
export const SMALL_SCALE: Scale = {
  isSmall: true,
  instances: 3,
  requestsPerSecond: 200,
  headlessMs: 10_000,
  settleAfter: "1s",
  leaseMs: 5_000,
  hostDeaths: 1,
  replicaDies: false,
  sessions: 500,
  grpc: { instances: 3, equalCalls: 300, withGo: false },
  xds: { clients: ["python", "node", "envoy"], instances: 2 },
  leave: { withInstalled: false, deploys: 1 },
  replicas: SMALL_REPLICAS,
  natsOutage: SMALL_NATS_OUTAGE,
  partition: SMALL_PARTITION,
  dashboard: { services: 10, instancesEach: 3 },
  alarms: { isSmall: true },
  nemesis: { seed: 1, isSmall: true },
  soakNames: 10_000,
};

/** The last line of a run with `--json`. */
export interface RunResult {
  readonly name: string;
  readonly cores: number;
  readonly figures: Readonly<Record<string, number>>;
  readonly peers: Readonly<Record<string, number>>;
}

export interface Run {
  readonly result: RunResult;
  /** What the run should have shown and did not; empty when all is well. */
  readonly shortfalls: readonly string[];
}

export function runOf(
  name: string,
  figures: Record<string, number>,
  shortfalls: readonly string[],
): Run {
  const result = { name, cores: availableParallelism(), figures, peers: {} };
  return { result, shortfalls };
}

/** The share of POSTs, and the size of their bodies. */
export const POST_SHARE = 0.2;
export const BODY_BYTES = 1_024;

/** In flight at any time: two seconds each, so that drains and graceful ends have something to wait for. */
export const SLOW_SHARE = 0.02;

/** Where the load sends its requests: by `Host`, as an application would. */
export const SERVICE = "orders";
export const HOST = "orders.weir";

/** The first failures in words; empty when there are none. */
export function failureLines(report: LoadReport): string[] {
  return report.failures.slice(0, 10).map((failure) => {
    const took = failure.endMs - failure.startMs;
    const at = new Date(failure.startMs).toISOString();
    return `${at} ${failure.method} by ${failure.target} from ${failure.instance || "?"} after ${took} ms: ${failure.error}`;
  });
}

/** The rate that was really sent; a generator that could not keep up proves less than it says. */
export function rateShortfall(report: LoadReport, wanted: number): string[] {
  const rate = report.requests / report.seconds;
  return rate >= wanted ? [] : [`the load was ${rate.toFixed(0)} requests/s instead of ${wanted}`];
}
