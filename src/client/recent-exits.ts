import type { ApplicationExit } from "../shared/core/application-exit.ts";
import type { InstanceReport } from "../shared/core/status-report.ts";
import { identifyInstance, type RegisteredInstance } from "./instance-report.ts";

/** Long enough for a reconnect, and for every replica to receive the report. */
const REPORTED_FOR_MS = 60_000;

/** Keeps the exits of applications in an agent's status, because an exit may become known only after the deregistration. */
export class RecentExits {
  readonly #exits = new Map<string, { readonly report: InstanceReport; readonly atMs: number }>();

  add(instance: RegisteredInstance, exit: ApplicationExit, nowMs: number): void {
    const report = { ...identifyInstance(instance), exit };
    this.#exits.set(`${instance.key} ${instance.registrationId}`, { report, atMs: nowMs });
  }

  /** Returns the newest exit first, because a limit on the status drops the last entries. */
  reports(nowMs: number): InstanceReport[] {
    for (const [key, { atMs }] of this.#exits)
      if (nowMs - atMs > REPORTED_FOR_MS) this.#exits.delete(key);
    return Array.from(this.#exits.values(), ({ report }) => report).reverse();
  }
}
