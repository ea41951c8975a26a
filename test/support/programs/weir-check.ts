import { WeirProcess } from "./weir-process.ts";

/** One finding in the command's JSON output. */
export interface CheckFinding {
  readonly id: string;
  readonly severity: string;
  readonly subject: string;
  readonly what: string;
  readonly fix: string;
}

/** Findings that a busy machine causes by itself. */
const OF_A_BUSY_MACHINE = ["event-loop-lag", "nats-slow"];

/** The result of one run. */
export class CheckRun {
  /** The exit code; 0 where a busy machine caused the only errors. */
  readonly exit: number | string;
  readonly findings: readonly CheckFinding[];

  constructor(exit: number | string, findings: readonly CheckFinding[]) {
    const errors = findings.filter(({ severity }) => severity === "error");
    const isOnlyBusy =
      errors.length > 0 && errors.every(({ id }) => OF_A_BUSY_MACHINE.includes(id));
    // With `--wait`, errors end the command with 7.
    this.exit = (exit === 1 || exit === 7) && isOnlyBusy ? 0 : exit;
    this.findings = findings;
  }

  /** Ids of all findings, except those that a busy machine causes. */
  get ids(): string[] {
    return this.findings.map(({ id }) => id).filter((id) => !OF_A_BUSY_MACHINE.includes(id));
  }

  /** Findings of one kind, one a line, with subject, description and fix. */
  of(id: string): string {
    return this.findings
      .filter((finding) => finding.id === id)
      .map(({ subject, what, fix }) => `${subject} | ${what} | ${fix}`)
      .join("\n");
  }
}

/** Runs `weir check -o json` in its own process, as users do. */
export async function weirCheck(...args: readonly string[]): Promise<CheckRun> {
  const weir = new WeirProcess(["check", "-o", "json", ...args]);
  const exit = await weir.exited;
  if (weir.stdout === "") throw new Error(`weir check printed nothing: ${weir.stderr}`);
  const { findings } = JSON.parse(weir.stdout) as { findings: CheckFinding[] };
  return new CheckRun(exit, findings);
}
