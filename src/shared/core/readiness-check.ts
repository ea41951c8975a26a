/**
 * One line of `/readyz?verbose`. `degraded` informs operators while the program stays ready; a program
 * with a `failing` check is not ready.
 */
export interface ReadinessCheck {
  readonly name: string;
  readonly state: "ok" | "degraded" | "failing";
  /** What is wrong, and the cause; `""` when there is nothing to report. */
  readonly why: string;
}

const MARKS = { ok: "+", degraded: "!", failing: "-" } as const;

export function readinessCheck(
  name: string,
  state: ReadinessCheck["state"],
  why = "",
): ReadinessCheck {
  return { name, state, why };
}

export function readinessFromProblem(name: string, problem: string): ReadinessCheck {
  return readinessCheck(name, problem === "" ? "ok" : "degraded", problem);
}

export function readinessText(checks: readonly ReadinessCheck[]): string {
  const lines = checks.map(
    ({ name, state, why }) => `[${MARKS[state]}]${name} ${state}${why === "" ? "" : `: ${why}`}`,
  );
  const isReady = checks.every(({ state }) => state !== "failing");
  return `${lines.join("\n")}\n${isReady ? "ready" : "not ready"}\n`;
}
