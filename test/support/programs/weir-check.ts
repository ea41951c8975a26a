import { WeirProcess } from "./weir-process.ts";

/** One finding in the command's JSON output. */
export interface CheckFinding {
  readonly id: string;
  readonly severity: string;
  readonly subject: string;
  readonly what: string;
  readonly fix: string;
}

/** The result of one `weir check` run. */
export class WeirCheckResult {
  readonly exit: number | string;
  readonly findings: readonly CheckFinding[];

  constructor(exit: number | string, findings: readonly CheckFinding[]) {
    this.exit = exit;
    this.findings = findings;
  }

  get ids(): string[] {
    return this.findings.map(({ id }) => id);
  }

  /** Returns the findings with this id, one per line, with subject, description and fix. */
  of(id: string): string {
    return this.findings
      .filter((finding) => finding.id === id)
      .map(({ subject, what, fix }) => `${subject} | ${what} | ${fix}`)
      .join("\n");
  }
}

/** Runs `weir check -o json` in its own process, as users do. */
export async function runWeirCheck(...args: readonly string[]): Promise<WeirCheckResult> {
  const weir = new WeirProcess(["check", "-o", "json", ...args]);
  const exit = await weir.exited;
  if (weir.stdout === "") throw new Error(`weir check printed nothing: ${weir.stderr}`);
  const { findings } = JSON.parse(weir.stdout) as { findings: CheckFinding[] };
  return new WeirCheckResult(exit, findings);
}
