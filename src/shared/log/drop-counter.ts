import { RepeatedLogFilter } from "../core/repeated-messages.ts";
import type { Clock } from "../timing/clock.ts";
import type { Log } from "./log.ts";

const KINDS = {
  span: { plural: "spans", level: "warn" },
  mirrored_request: { plural: "mirrored requests", level: "warn" },
  // Reports are dropped only without a control plane, which has its own warning.
  traffic_report: { plural: "traffic reports", level: "info" },
} as const;

export type DropKind = keyof typeof KINDS;

/** Counts and logs the data that a proxy drops so that requests do not have to wait. */
export class DropCounter {
  readonly totals: Record<DropKind, number> = { span: 0, mirrored_request: 0, traffic_report: 0 };
  readonly #log: Log | undefined;
  readonly #clock: Clock;
  readonly #logged = new RepeatedLogFilter();

  constructor(log: Log | undefined, clock: Clock) {
    this.#log = log;
    this.#clock = clock;
  }

  /** @param cause a fixed text, which is logged at most once a minute. Details that vary belong in `fields`. */
  add(kind: DropKind, count: number, cause: string, fields: object = {}): void {
    if (count === 0) return;
    this.totals[kind] += count;
    if (!this.#logged.isDue(cause, this.#clock.nowMs())) return;
    const { plural, level } = KINDS[kind];
    this.#log?.[level]({ ...fields, total: this.totals[kind] }, `${plural} were dropped: ${cause}`);
  }
}
