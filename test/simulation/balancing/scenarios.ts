import type { LoadReport } from "../../../src/core/balancing/load-report.ts";
import type { Random } from "../../../src/core/model/random.ts";

/** The best that an endpoint can say of itself. */
export const ALWAYS_IDLE: LoadReport = { inFlight: 0, idleMs: 1, errorRate: 0 };

/** A fleet under load. */
export interface Scenario {
  readonly clients: number;
  readonly servers: number;
  /** Of each server; its requests share them equally. */
  readonly cores: number;
  /** Its one core takes requests in order of arrival instead. */
  readonly isOneAtATime?: boolean;
  /** What requests take on an idle core, on average. Lognormal with sigma 1. */
  readonly demandMs: number;
  /** Speed of a server, where 1 is normal. */
  readonly speedOf: (server: number) => number;
  /** When set, each server gets another speed every two seconds on average. */
  readonly speedNow?: (random: Random) => number;
  /** Mean speed of the servers in the long run. */
  readonly meanSpeed: number;
  /** What begins with the measurement at server 0: an error within 1 ms for all or for three of ten requests, no answers, or false reports. */
  readonly fault?: "fails" | "fails_often" | "hangs" | "lies";
  /** So many servers are replaced by cold ones when the measurement begins. */
  readonly restarted?: number;
  /** Default: all are masters, in no zone. */
  readonly placeOf?: (server: number) => { readonly priority?: number; readonly zone?: string };
  /** Default: none. Messages to another zone take a millisecond longer. */
  readonly zoneOfClient?: (client: number) => string;
  /** Servers that are unhealthy, as all clients know, from the beginning of the measurement on. */
  readonly isLost?: (server: number) => boolean;
  /** When set, a request without a response after this time is also sent to a second server. */
  readonly hedgeAfterMs?: number;
  /** When set, a server refuses requests beyond this many at once. */
  readonly maxInFlight?: number;
  /** When set, each client uses only this many servers. */
  readonly subset?: number;
  /** What a server reports with its responses instead of what was measured beside it; `undefined` is nothing. */
  readonly says?: (measured: LoadReport, server: number) => LoadReport | undefined;
  /** Before the measurement. Default: 4 s. */
  readonly warmUpMs?: number;
  /** What the bench measures. Default: 12 s. */
  readonly measuredMs?: number;
  /** Reports are as old as that. */
  readonly reportAgeMs?: number;
}

const equal: Scenario = {
  clients: 100,
  servers: 100,
  cores: 4,
  demandMs: 40,
  speedOf: () => 1,
  meanSpeed: 1,
};

/** Ten of a hundred have half of the speed, ten a third. */
const slowFifth: Scenario = {
  ...equal,
  speedOf: (server) => [1 / 2, 1 / 3][server % 10] ?? 1,
  meanSpeed: 0.8 + 0.1 / 2 + 0.1 / 3,
};

/** Other programs on the servers' machines come and go. */
const antagonists: Scenario = {
  ...equal,
  speedNow: (random) => {
    const drawn = random();
    if (drawn < 0.5) return 1.2;
    if (drawn < 0.75) return 1;
    return drawn < 0.95 ? 0.5 : 0.25;
  },
  meanSpeed: 0.5 * 1.2 + 0.25 + 0.2 * 0.5 + 0.05 * 0.25,
};

/** As many backups as masters. Two fifths of the masters fail, and `utilisation` counts the masters' capacity only. */
const mastersLost: Scenario = {
  ...equal,
  meanSpeed: 0.5,
  placeOf: (server) => ({ priority: server < 50 ? 0 : 1 }),
  isLost: (server) => server < 20,
};

/** Three zones with as many servers each, of which the first has half of the clients and the last a fifth. */
const zones: Scenario = {
  ...equal,
  servers: 99,
  placeOf: (server) => ({ zone: "abc"[server % 3] ?? "" }),
  zoneOfClient: (client) => "aaaaabbbcc"[client % 10] ?? "",
};

/** The first zone loses 26 of its 33 servers; all zones have as many clients. */
const zoneLost: Scenario = {
  ...zones,
  meanSpeed: 73 / 99,
  zoneOfClient: (client) => "abc"[client % 3] ?? "",
  isLost: (server) => server % 3 === 0 && server < 78,
};

/** Ten of a hundred have a third of the speed. */
const slowTenth: Scenario = {
  ...equal,
  speedOf: (server) => (server % 10 === 0 ? 1 / 3 : 1),
  meanSpeed: 0.9 + 0.1 / 3,
};

/** Those that published figures exist for. */
export const MAIN_SCENARIOS = {
  equal,
  slow_fifth: slowFifth,
  antagonists,
  black_hole: { ...equal, fault: "fails" },
  cold_restart: { ...equal, restarted: 5 },
  /** Each client sends two requests a second, so its reports are old. */
  many_clients: {
    ...equal,
    clients: 200,
    servers: 5,
    speedOf: (server) => (server === 0 ? 1 / 2 : 1),
    meanSpeed: 0.9,
    measuredMs: 200_000,
  },
  fifo_slow_fifth: { ...slowFifth, cores: 1, isOneAtATime: true, measuredMs: 30_000 },
} as const satisfies Record<string, Scenario>;

function halfSilent(measured: LoadReport, server: number): LoadReport | undefined {
  return server % 2 === 0 ? measured : undefined;
}

/** A client sends a thousand requests per second: by then it has found out that reports do harm. */
const learned = { clients: 10, warmUpMs: 24_000 };

/** The reports of these fleets lead requests to the wrong servers. */
export const HARMFUL_REPORTS = {
  /** Those that are slow claim to be idle. */
  slow_claim_idle: {
    ...slowTenth,
    ...learned,
    says: (measured, server) => (server % 10 === 0 ? ALWAYS_IDLE : measured),
  },
  all_claim_idle: { ...slowTenth, ...learned, says: () => ALWAYS_IDLE },
  /** Half of them measure in another unit. */
  wrong_unit: {
    ...equal,
    ...learned,
    says: (measured, server) => (server % 2 === 0 ? scaled(measured, 1 / 10) : measured),
  },
  /** A tenth of them is ten times faster than it says, and a tenth as much slower. */
  wrong_speeds: {
    ...equal,
    ...learned,
    says: (measured, server) => scaled(measured, [10, 1 / 10][server % 10] ?? 1),
  },
  /** Half of them count requests that ended long ago. */
  wrong_count: {
    ...equal,
    ...learned,
    says: ({ inFlight, ...rest }, server) => ({
      ...rest,
      inFlight: server % 2 === 0 ? inFlight + 50 : inFlight,
    }),
  },
  /** As from a cache between agent and servers. */
  late: { ...equal, ...learned, reportAgeMs: 3_000 },
} as const satisfies Record<string, Scenario>;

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
} as const satisfies Record<string, Scenario>;

export const SCENARIOS: Readonly<Record<string, Scenario>> = {
  ...MAIN_SCENARIOS,
  ...OTHER_SCENARIOS,
  ...HARMFUL_REPORTS,
};
