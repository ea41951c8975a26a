/** The services of the regret benchmark: their traffic, and how a primary and its backup respond to each request. */
import type { Random } from "../../src/shared/core/random.ts";
import { randomStreams } from "../../test/support/determinism/random-streams.ts";
import { drawExponential } from "../../test/support/determinism/random-times.ts";

export const FAULT = { fromMs: 15_000, untilMs: 55_000 };

/** Requests go on after the fault, so that a late return from a backup that rejects writes counts too. */
export const DURATION_MS = 90_000;

/** How long a client waits for a response. */
export const PATIENCE_MS = 5_000;

const REQUESTS_PER_SECOND = [1, 3, 8];
const CLIENTS = 20;
const USUAL_MS = 5;

interface Operation {
  readonly method: string;
  /** `ID` stands for a random number. */
  readonly path: string;
  readonly status: number;
  readonly uses: "query" | "write" | "nothing";
  /** The highest relative frequency. Each scenario draws its own mix. */
  readonly weight: number;
}

const OPERATIONS: readonly Operation[] = [
  { method: "GET", path: "/", status: 200, uses: "query", weight: 4 },
  { method: "GET", path: "/items/ID", status: 200, uses: "query", weight: 6 },
  { method: "GET", path: "/search?q=ID", status: 200, uses: "query", weight: 2 },
  { method: "POST", path: "/orders", status: 201, uses: "write", weight: 2 },
  { method: "PUT", path: "/carts/ID", status: 200, uses: "write", weight: 1 },
  { method: "GET", path: "/static/app.js", status: 200, uses: "nothing", weight: 2 },
  { method: "GET", path: "/status", status: 200, uses: "nothing", weight: 2 },
  { method: "GET", path: "/account", status: 401, uses: "nothing", weight: 0.5 },
  { method: "GET", path: "/favicon.ico", status: 404, uses: "nothing", weight: 0.5 },
];

export interface Arrival {
  readonly atMs: number;
  readonly operation: Operation;
  readonly path: string;
  readonly client: number;
  /** Decides about partial failures, so that all balancers meet the same ones. */
  readonly luck: number;
}

/** `error` is the status 500, and a number is a delay in milliseconds. */
type Symptom = "error" | number | false;

interface Fault {
  readonly isOnBoth?: boolean;
  symptomOf(arrival: Arrival): Symptom;
}

const needsDatabase = ({ operation }: Arrival): boolean => operation.uses !== "nothing";
const failsQueries = (share: number): Fault => ({
  symptomOf: (one) => needsDatabase(one) && one.luck < share && "error",
});

export const FAULTS: Readonly<Record<string, Fault>> = {
  database_dead: failsQueries(1),
  database_hangs: { symptomOf: (one) => needsDatabase(one) && FAULT.untilMs - one.atMs },
  most_queries_fail: failsQueries(0.9),
  half_of_queries_fail: failsQueries(0.5),
  disk_full: { symptomOf: ({ operation }) => operation.uses === "write" && "error" },
  all_fail: { symptomOf: () => "error" },
  all_hang: { symptomOf: ({ atMs }) => FAULT.untilMs - atMs },
  few_queries_fail: failsQueries(0.05),
  slow_queries: { symptomOf: (one) => needsDatabase(one) && 2_000 },
  short_pause: { symptomOf: ({ atMs }) => Math.max(0, FAULT.fromMs + 4_000 - atMs) },
  page_broken_on_both: { isOnBoth: true, symptomOf: ({ path }) => path === "/" && "error" },
  shared_database_dead: { ...failsQueries(1), isOnBoth: true },
};

export interface Scenario {
  readonly name: string;
  readonly fault: string;
  readonly isBackupReadOnly: boolean;
  readonly arrivals: readonly Arrival[];
}

export function drawScenarios(seed: number): Scenario[] {
  const streams = randomStreams(seed);
  return Object.keys(FAULTS).flatMap((fault) =>
    REQUESTS_PER_SECOND.flatMap((rate) =>
      [false, true].map((isBackupReadOnly) => {
        const name = `${fault.replaceAll("_", "-")}-${rate}-${isBackupReadOnly ? "ro" : "rw"}`;
        return { name, fault, isBackupReadOnly, arrivals: drawArrivals(streams(name), rate) };
      }),
    ),
  );
}

function drawArrivals(random: Random, perSecond: number): Arrival[] {
  const mix = OPERATIONS.flatMap((one) =>
    Array<Operation>(Math.ceil(10 * one.weight * (0.2 + 0.8 * random()))).fill(one),
  );
  const arrivals: Arrival[] = [];
  const gapMs = (): number => drawExponential(random, 1_000 / perSecond);
  for (let atMs = gapMs(); atMs < DURATION_MS; atMs += gapMs()) {
    const operation = mix[Math.floor(random() * mix.length)] as Operation;
    const path = operation.path.replace("ID", String(Math.floor(random() * 10_000)));
    const client = Math.floor(random() * CLIENTS);
    arrivals.push({ atMs, operation, path, client, luck: random() });
  }
  return arrivals;
}

export function isDuringFault({ atMs }: Arrival): boolean {
  return atMs >= FAULT.fromMs && atMs < FAULT.untilMs;
}

export function responseTo(
  { fault, isBackupReadOnly }: Scenario,
  arrival: Arrival,
  isBackup: boolean,
): { readonly status: number; readonly afterMs: number } {
  const { isOnBoth = false, symptomOf } = FAULTS[fault] as Fault;
  const symptom = isDuringFault(arrival) && (isOnBoth || !isBackup) && symptomOf(arrival);
  const isRejected = isBackup && isBackupReadOnly && arrival.operation.uses === "write";
  if (symptom === "error" || isRejected) return { status: 500, afterMs: USUAL_MS };
  return { status: arrival.operation.status, afterMs: USUAL_MS + (symptom || 0) };
}
