/**
 * Clients of other protocols never say what they have under way. Once they chose other instances, the calls of before mostly
 * end within this time.
 */
export const CALLS_END_WITHIN_MS = 10_000;

/** What is left of the calls that such a client made before it applied a version. */
export type EarlierCalls = "running" | "assumed-over" | "over";

interface Step {
  readonly version: number;
  readonly atMs: number;
}

/** Steps that are closer are joined to the later one, so that a client under churn keeps a dozen. */
const STEP_MS = 1_000;

/** When a client began to go by each version of a service, for as long as its calls of before may run. */
export class AppliedVersions {
  /** The latest step, without an object: a control plane has millions of these. */
  #version = -1;
  #atMs = 0;
  /** Those before it, oldest first; the first one may be older than needed. */
  #earlier: Step[] | undefined;

  /** -1 before the first one. */
  get version(): number {
    return this.#version;
  }

  applied(version: number, nowMs: number): void {
    if (version <= this.#version) return;
    const latest = { version: this.#version, atMs: this.#atMs };
    this.#version = version;
    // V8 keeps whole numbers in place.
    this.#atMs = Math.ceil(nowMs);
    if (latest.version < 0) return;
    const earlier = this.#earlier ?? [];
    const before = earlier.at(-2);
    if (before !== undefined && latest.atMs - before.atMs < STEP_MS) earlier.pop();
    earlier.push(latest);
    while (nowMs - (earlier[1]?.atMs ?? nowMs) >= CALLS_END_WITHIN_MS) earlier.shift();
    this.#earlier = earlier;
  }

  /** Since when the client has gone by that version or a later one; `undefined` when it has not. Rather late than early. */
  sinceMs(version: number): number | undefined {
    if (this.#version < version) return undefined;
    return this.#earlier?.find((step) => step.version >= version)?.atMs ?? this.#atMs;
  }
}
