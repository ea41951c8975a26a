import { POLICY_NAMES } from "../../../src/balancing/core/policy.ts";
import { mix32 } from "../../../src/shared/core/hash.ts";
import type { Random } from "../../../src/shared/core/random.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";

const FAILURES = ["refuses", "resets", "errors", "hangs", "dead-machine"] as const;

/** The primary fails the requests that need its database, or a share of them, and passes its health check. */
const PARTIAL_FAILURES = [
  "database-dead",
  "database-hangs",
  "most-queries-fail",
  "half-the-queries-fail",
  "disk-full",
] as const;

/** Requests that need no database: a polled health page, static files, and clients without credentials. */
const SIDE_TRAFFIC = ["none", "polls", "files", "strangers"] as const;

const HARMLESS = [
  "broken-path",
  "broken-customer",
  "dependency-down",
  "error-burst",
  "background-errors",
  "pause",
  "full-backlog",
  "slow-reports",
  "long-polls",
  "wrong-protocol",
] as const;

/** Layouts with a backup occur several times, because a wrong move costs most there. */
const LAYOUTS = [
  "equals",
  "equals",
  "backup",
  "backup",
  "backup",
  "backup",
  "fallback-service",
  "fallback-subset",
  "weight-0",
  "mirror-only",
  "other-rule",
  "other-port",
] as const;

/** TCP connections follow only a Route's top-level backends. */
const NEEDS_RULES = new Set(["fallback-service", "mirror-only", "other-rule", "other-port"]);

/** The mean time between requests, and its frequency per thousand scenarios. Both extremes take most of the run time. */
const GAPS_MS = (
  [
    [60_000, 30],
    [10_000, 100],
    [2_000, 190],
    [1_000, 200],
    [300, 250],
    [100, 170],
    [30, 45],
    [10, 13],
    [1, 2],
  ] as const
).flatMap(([gapMs, count]) => Array<number>(count).fill(gapMs));

export type Condition = (typeof FAILURES | typeof PARTIAL_FAILURES | typeof HARMLESS)[number];

export interface Callers {
  /** `tcp` opens a connection for each request. `tcp-pool` keeps one per customer, and replaces it after a failure. */
  readonly traffic: "http" | "grpc" | "tcp" | "tcp-pool";
  readonly gapMs: number;
  /** Whether requests arrive at equal intervals instead of at random. */
  readonly isSteady: boolean;
  readonly writeShare: number;
  /** The number of paths. Each has a read and a write operation. */
  readonly paths: number;
  readonly customers: number;
  /** Whether all customers share one address and send no credentials. */
  readonly isAnonymous: boolean;
  readonly patienceMs: number;
  /** Whether a caller gives up with a reset or a cancellation, instead of a half-close or a gRPC deadline. */
  readonly aborts: boolean;
  readonly side: (typeof SIDE_TRAFFIC)[number];
  /** Whether one more client holds a TCP connection that it has used once. */
  readonly holdsIdle: boolean;
  /** Whether TCP clients wait for the server's greeting before they send. */
  readonly awaitsGreeting: boolean;
}

export interface Scenario extends Callers {
  readonly seed: number;
  readonly layout: (typeof LAYOUTS)[number];
  readonly primaries: number;
  /** The priority of a second backup in the layout `backup`. Random scenarios have none. */
  readonly secondBackup?: number;
  readonly balancing: string;
  readonly closesOnFailback: boolean;
  /** The status with which the backup rejects writes, or 0 if it accepts them. */
  readonly readOnlyStatus: number;
  readonly condition: Condition;
  /** The number of primaries that have the condition. */
  readonly affected: number;
  /** Whether requests that are broken or slow at the primaries are so at all other instances too. */
  readonly isEverywhere: boolean;
  /** Whether a customer sends nothing while a request of theirs hangs. */
  readonly isClosedLoop: boolean;
  /** Whether health checks notice the failure. */
  readonly isNoticed: boolean;
  /** Whether an instance drops a TCP connection with a reset instead of an orderly close. */
  readonly dropsWithReset: boolean;
  /** The condition lasts from `fromMs` to `untilMs`, and requests arrive until `endMs`. */
  readonly fromMs: number;
  readonly untilMs: number;
  readonly endMs: number;
}

export function oneOf<Item>(random: Random, items: readonly Item[]): Item {
  return items[Math.floor(random() * items.length)] as Item;
}

export function isFailure(condition: Condition): boolean {
  return FAILURES.some((failure) => failure === condition);
}

export function isPartialFailure(condition: Condition): boolean {
  return PARTIAL_FAILURES.some((failure) => failure === condition);
}

export function isTcp({ traffic }: Pick<Callers, "traffic">): boolean {
  return traffic === "tcp" || traffic === "tcp-pool";
}

export function hasBackup({ layout }: Pick<Scenario, "layout">): boolean {
  return layout === "backup" || layout.startsWith("fallback");
}

export function drawScenario(seed: number): Scenario {
  const random = seededRandom(mix32(seed));
  const callers = drawCallers(random);
  const layout = oneOf(
    random,
    LAYOUTS.filter((one) => !isTcp(callers) || !NEEDS_RULES.has(one)),
  );
  const condition = drawCondition(random, callers);
  const primaries = oneOf(random, layout === "equals" ? [1, 2, 3, 5] : [1, 1, 1, 2, 3]);
  const mayBePartial =
    isFailure(condition) || ["pause", "full-backlog", "error-burst"].includes(condition);
  const instanceGapMs = callers.gapMs * primaries;
  const fromMs = random() < 0.1 ? 0 : Math.max(5_000, 12 * instanceGapMs);
  const untilMs = fromMs + drawDurationMs(random, condition, instanceGapMs);
  const scenario = {
    seed,
    condition,
    layout,
    primaries,
    affected: mayBePartial ? oneOf(random, [1, Math.ceil(random() * primaries)]) : primaries,
    ...callers,
    balancing: drawBalancing(random, callers),
    closesOnFailback: callers.traffic === "tcp-pool" && random() < 0.3,
    readOnlyStatus: hasBackup({ layout }) ? oneOf(random, [0, 0, 403, 500, 503]) : 0,
    isEverywhere:
      condition === "dependency-down" ||
      (!mayBePartial && random() < (isPartialFailure(condition) ? 0.15 : 0.6)),
    isClosedLoop: condition === "database-hangs" && random() < 0.4,
    isNoticed: isFailure(condition) && random() < 0.4,
    dropsWithReset: condition === "dead-machine" || random() < 0.6,
    fromMs,
    untilMs,
    endMs: untilMs + Math.max(45_000, 10 * instanceGapMs) + Math.max(5_000, 15 * instanceGapMs),
  };
  // Primaries may have their own databases or disks.
  const isOfOne = isPartialFailure(condition) && !scenario.isEverywhere && random() < 0.3;
  return isOfOne ? { ...scenario, affected: 1 } : scenario;
}

function drawCondition(random: Random, callers: Callers): Condition {
  // Over TCP, a partial failure consists of error replies, which the condition `errors` has.
  if (!isTcp(callers) && random() < 0.3) return oneOf(random, PARTIAL_FAILURES);
  return oneOf<Condition>(random, random() < 0.4 ? FAILURES : HARMLESS);
}

function drawCallers(random: Random): Callers {
  const traffic = oneOf(random, ["http", "http", "grpc", "tcp", "tcp-pool"] as const);
  return {
    traffic,
    gapMs: oneOf(random, GAPS_MS),
    isSteady: random() < 0.5,
    writeShare: oneOf(random, [0, 0.1, 0.5, 0.5, 1]),
    paths: oneOf(random, [1, 2, 3]),
    customers: oneOf(random, [1, 3, 8, 20]),
    isAnonymous: random() < 0.3,
    patienceMs: oneOf(random, [300, 1_000, 2_000, 5_000, 10_000, 30_000]),
    aborts: random() < 0.3,
    side: isTcp({ traffic }) ? "none" : oneOf(random, SIDE_TRAFFIC),
    holdsIdle: isTcp({ traffic }) && random() < 0.3,
    awaitsGreeting: isTcp({ traffic }) && random() < 0.3,
  };
}

function drawBalancing(random: Random, callers: Callers): string {
  const policy = oneOf(random, [...POLICY_NAMES, "adaptive", "source_hash"]);
  if (isTcp(callers)) return policy;
  if (policy === "source_hash")
    return `${policy}?hashOn=${oneOf(random, ["ip", "path", "header:authorization"])}`;
  return policy + oneOf(random, ["", "", "", "", "?session=header:home", "?session=cookie:home"]);
}

function drawDurationMs(random: Random, condition: Condition, instanceGapMs: number): number {
  if (condition === "error-burst") return oneOf(random, [50, 300, 900]);
  if (condition === "pause" || condition === "full-backlog")
    return oneOf(random, [1_500, 3_000, 5_000, 5_000, 7_000, 7_000, 12_000]);
  const leastMs = instanceGapMs < 30 ? 20_000 : oneOf(random, [25_000, 40_000, 70_000]);
  return Math.round(Math.max(leastMs, 30 * instanceGapMs) * (1 + random() / 4));
}
