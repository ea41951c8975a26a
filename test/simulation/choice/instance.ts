import type { SimTimeline } from "../timeline.ts";
import type { Arrival } from "./arrivals.ts";
import type { Place } from "./layout.ts";
import type { Condition, Scenario } from "./scenario.ts";

export interface Reaction {
  readonly afterMs: number;
  readonly result: "ok" | "error" | "read-only" | "reset";
  readonly status: number;
}

type Timeline = Pick<SimTimeline, "nowMs" | "after">;

export const REFUSED = "connect ECONNREFUSED (ECONNREFUSED)";

const SYN_RETRY_MS = 1_000;

/** How long the real pools keep an unused connection. */
const MAX_IDLE_MS = { http: 4_000, grpc: 60_000 };

/** The share of the queries that fail with an error. */
const FAILING_SHARE: Partial<Record<Condition, number>> = {
  "database-dead": 1,
  "most-queries-fail": 0.9,
  "half-the-queries-fail": 0.5,
};

const FREEZES = new Set<Condition | undefined>(["pause", "full-backlog", "hangs", "dead-machine"]);

/** An application as the network shows it, and the agent's connections to it. */
export class ModelInstance {
  readonly place: Place;
  isHealthy = true;
  poolKey = "";
  /** For each open TCP connection, a function that breaks it. */
  readonly connections = new Set<() => void>();
  /** When each reusable HTTP connection was last used. */
  #idleSinceMs: number[] = [];
  readonly #scenario: Scenario;
  readonly #timeline: Timeline;

  constructor(place: Place, scenario: Scenario, timeline: Timeline) {
    this.place = place;
    this.#scenario = scenario;
    this.#timeline = timeline;
  }

  get #condition(): Condition | undefined {
    const { condition, fromMs, untilMs } = this.#scenario;
    const { nowMs } = this.#timeline;
    return this.place.isAffected && nowMs >= fromMs && nowMs < untilMs ? condition : undefined;
  }

  /** The time until the application reads from its sockets again. */
  get frozenForMs(): number {
    return FREEZES.has(this.#condition) ? this.#scenario.untilMs - this.#timeline.nowMs : 0;
  }

  /** Calls `done` with the error, or with `""` once connected. @returns a function that cancels the call */
  connect(timeoutMs: number, done: (error: string) => void): () => void {
    const condition = this.#condition;
    const dropsSyn = condition === "full-backlog" || condition === "dead-machine";
    const takesMs = 1 + (dropsSyn ? Math.ceil(this.frozenForMs / SYN_RETRY_MS) * SYN_RETRY_MS : 0);
    if (takesMs > timeoutMs)
      return this.#timeline.after(timeoutMs, () => done(`no connection within ${timeoutMs} ms`));
    return this.#timeline.after(takesMs, () => done(this.#condition === "refuses" ? REFUSED : ""));
  }

  react({ isOdd, isWrite, takesMs, isSide, isStranger, luck }: Arrival): Reaction {
    const condition = this.#condition;
    const { readOnlyStatus, condition: oddity } = this.#scenario;
    const isSlowKind = oddity === "slow-reports" || oddity === "long-polls";
    const blockedMs =
      condition === "database-hangs" && !isSide
        ? this.#scenario.untilMs - this.#timeline.nowMs
        : this.frozenForMs;
    const afterMs = blockedMs + (isOdd && isSlowKind && !this.place.isAffected ? 10 : takesMs);
    const breaks =
      condition === "resets" || condition === "refuses" || condition === "dead-machine";
    if (breaks || (isOdd && oddity === "wrong-protocol"))
      return { afterMs, result: "reset", status: 0 };
    const isBroken = isOdd && !isSlowKind && this.place.isAffected;
    if (isBroken || condition === "errors" || condition === "error-burst")
      return { afterMs, result: "error", status: oddity === "dependency-down" ? 503 : 500 };
    if (isStranger) return { afterMs, result: "ok", status: 401 };
    const failingShare =
      condition === "disk-full" ? Number(isWrite) : FAILING_SHARE[condition ?? "errors"];
    if (!isSide && luck < (failingShare ?? 0)) return { afterMs, result: "error", status: 500 };
    if (isWrite && readOnlyStatus !== 0 && this.place.role === "backup")
      return { afterMs, result: "read-only", status: readOnlyStatus };
    return { afterMs, result: "ok", status: 200 };
  }

  /** Whether a request finds an open connection. gRPC calls share theirs. */
  takeIdle(traffic: "http" | "grpc"): boolean {
    const sinceMs = traffic === "grpc" ? this.#idleSinceMs.at(-1) : this.#idleSinceMs.pop();
    if (sinceMs === undefined || this.#condition === "refuses") return false;
    return this.#timeline.nowMs - sinceMs < MAX_IDLE_MS[traffic];
  }

  release(): void {
    this.#idleSinceMs.push(this.#timeline.nowMs);
  }

  closeIdle(): void {
    this.#idleSinceMs = [];
  }

  closeAll(): void {
    this.closeIdle();
    for (const breakOff of [...this.connections]) breakOff();
  }
}
