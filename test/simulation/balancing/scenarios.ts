import type { LoadReport } from "../../../src/balancing/core/load-report.ts";
import type { Random } from "../../../src/shared/core/random.ts";

/** The most attractive load report that an endpoint can send. */
export const ALWAYS_IDLE_REPORT: LoadReport = { inFlight: 0, idleMs: 1, errorRate: 0 };

export interface BalancingScenario {
  readonly clients: number;
  readonly servers: number;
  /** The number of cores per server. A server's requests share them equally. */
  readonly cores: number;
  /** If true, each server handles one request at a time in order of arrival, instead of sharing its cores. */
  readonly isOneAtATime?: boolean;
  /** The mean duration of a request on an idle core. Durations are lognormal with sigma 1. */
  readonly demandMs: number;
  /** Speed of a server, where 1 is normal. */
  readonly speedOf: (server: number) => number;
  /** If set, draws a new speed for each server every two seconds on average. */
  readonly speedNow?: (random: Random) => number;
  readonly meanSpeed: number;
  /**
   * A fault of server 0 during the measurement: it fails all or 30 % of requests within 1 ms, never responds, or sends
   * false load reports.
   */
  readonly fault?: "fails" | "fails_often" | "hangs" | "lies";
  /** The number of servers that are replaced by cold servers when the measurement begins. */
  readonly restarted?: number;
  /** A server's priority and zone. By default all servers are primaries without a zone. */
  readonly placeOf?: (server: number) => { readonly priority?: number; readonly zone?: string };
  /** A client's zone (default: none). Messages to another zone take 1 ms longer. */
  readonly zoneOfClient?: (client: number) => string;
  /** Selects the servers that all clients know to be unhealthy once the measurement begins. */
  readonly isLost?: (server: number) => boolean;
  /** When set, a request without a response after this time is also sent to a second server. */
  readonly hedgeAfterMs?: number;
  /** If set, a server rejects requests above this concurrency. */
  readonly maxInFlight?: number;
  /** When set, each client uses only this many servers. */
  readonly subset?: number;
  /** Replaces the measured load report that a server sends with its responses. Returns `undefined` for no report. */
  readonly says?: (measured: LoadReport, server: number) => LoadReport | undefined;
  /** The simulated time before the measurement begins. Default: 4 s. */
  readonly warmUpMs?: number;
  /** The duration of the benchmark's measurement. Default: 12 s. */
  readonly measuredMs?: number;
  /** If set, servers send load reports that are stale by this amount. */
  readonly reportAgeMs?: number;
}

const equal: BalancingScenario = {
  clients: 100,
  servers: 100,
  cores: 4,
  demandMs: 40,
  speedOf: () => 1,
  meanSpeed: 1,
};

/** Ten of the hundred servers run at half speed, and ten at a third of the speed. */
const slowFifth: BalancingScenario = {
  ...equal,
  speedOf: (server) => [1 / 2, 1 / 3][server % 10] ?? 1,
  meanSpeed: 0.8 + 0.1 / 2 + 0.1 / 3,
};

/** Server speeds fluctuate because other programs compete for their machines. */
const antagonists: BalancingScenario = {
  ...equal,
  speedNow: (random) => {
    const drawn = random();
    if (drawn < 0.5) return 1.2;
    if (drawn < 0.75) return 1;
    return drawn < 0.95 ? 0.5 : 0.25;
  },
  meanSpeed: 0.5 * 1.2 + 0.25 + 0.2 * 0.5 + 0.05 * 0.25,
};

/** Half of the servers are backups. Two fifths of the primaries fail. `utilisation` counts only the primaries' capacity. */
const mastersLost: BalancingScenario = {
  ...equal,
  meanSpeed: 0.5,
  placeOf: (server) => ({ priority: server < 50 ? 0 : 1 }),
  isLost: (server) => server < 20,
};

/** Three zones with equal server counts. The zones have 50 %, 30 % and 20 % of the clients. */
const zones: BalancingScenario = {
  ...equal,
  servers: 99,
  placeOf: (server) => ({ zone: "abc"[server % 3] ?? "" }),
  zoneOfClient: (client) => "aaaaabbbcc"[client % 10] ?? "",
};

/** The first zone loses 26 of its 33 servers. Clients are spread evenly across the zones. */
const zoneLost: BalancingScenario = {
  ...zones,
  meanSpeed: 73 / 99,
  zoneOfClient: (client) => "abc"[client % 3] ?? "",
  isLost: (server) => server % 3 === 0 && server < 78,
};

/** Ten of the hundred servers run at a third of the speed. */
const slowTenth: BalancingScenario = {
  ...equal,
  speedOf: (server) => (server % 10 === 0 ? 1 / 3 : 1),
  meanSpeed: 0.9 + 0.1 / 3,
};

/** The scenarios for which published results exist. */
export const MAIN_SCENARIOS = {
  equal,
  slow_fifth: slowFifth,
  antagonists,
  black_hole: { ...equal, fault: "fails" },
  cold_restart: { ...equal, restarted: 5 },
  /** Each client sends only two requests a second, so its load reports from the servers are stale. */
  many_clients: {
    ...equal,
    clients: 200,
    servers: 5,
    speedOf: (server) => (server === 0 ? 1 / 2 : 1),
    meanSpeed: 0.9,
    measuredMs: 200_000,
  },
  fifo_slow_fifth: { ...slowFifth, cores: 1, isOneAtATime: true, measuredMs: 30_000 },
} as const satisfies Record<string, BalancingScenario>;

function halfSilent(measured: LoadReport, server: number): LoadReport | undefined {
  return server % 2 === 0 ? measured : undefined;
}

/** Each client sends a thousand requests per second, so it can detect misleading reports during this warm-up. */
const learned = { clients: 10, warmUpMs: 24_000 };

/** Scenarios whose load reports steer requests to the wrong servers. */
export const MISLEADING_SCENARIOS = {
  /** The slow servers claim to be idle. */
  slow_claim_idle: {
    ...slowTenth,
    ...learned,
    says: (measured, server) => (server % 10 === 0 ? ALWAYS_IDLE_REPORT : measured),
  },
  all_claim_idle: { ...slowTenth, ...learned, says: () => ALWAYS_IDLE_REPORT },
  /** Half of the servers report their latency in the wrong unit. */
  wrong_unit: {
    ...equal,
    ...learned,
    says: (measured, server) => (server % 2 === 0 ? scaled(measured, 1 / 10) : measured),
  },
  /** A tenth of the servers overstate their latency tenfold, and another tenth understate it tenfold. */
  wrong_speeds: {
    ...equal,
    ...learned,
    says: (measured, server) => scaled(measured, [10, 1 / 10][server % 10] ?? 1),
  },
  /** Half of the servers report 50 requests in flight that have already ended. */
  wrong_count: {
    ...equal,
    ...learned,
    says: ({ inFlight, ...rest }, server) => ({
      ...rest,
      inFlight: server % 2 === 0 ? inFlight + 50 : inFlight,
    }),
  },
  /** Reports are 3 s old, as if a cache sat between the agent and the servers. */
  late: { ...equal, ...learned, reportAgeMs: 3_000 },
} as const satisfies Record<string, BalancingScenario>;

function scaled(measured: LoadReport, factor: number): LoadReport {
  return { ...measured, idleMs: measured.idleMs * factor };
}

export const OTHER_SCENARIOS = {
  masters_lost: mastersLost,
  zones,
  zone_lost: zoneLost,
  three_clients: { ...equal, servers: 5, clients: 3 },
  twenty_clients: { ...equal, servers: 5, clients: 20 },
  thousand_clients: { ...equal, clients: 1_000 },
  single_core: { ...equal, cores: 1, demandMs: 10 },
  flaky: { ...equal, fault: "fails_often" },
  hanging: { ...equal, fault: "hangs" },
  lying: { ...equal, fault: "lies" },
  silent: { ...slowFifth, says: () => undefined },
  silent_equal: { ...equal, says: () => undefined },
  half_silent: { ...slowFifth, says: halfSilent },
  half_silent_equal: { ...equal, says: halfSilent },
  fast_tenth: { ...equal, speedOf: (server) => (server % 10 === 0 ? 3 : 1), meanSpeed: 1.2 },
} as const satisfies Record<string, BalancingScenario>;

export const BALANCING_SCENARIOS: Readonly<Record<string, BalancingScenario>> = {
  ...MAIN_SCENARIOS,
  ...OTHER_SCENARIOS,
  ...MISLEADING_SCENARIOS,
};
