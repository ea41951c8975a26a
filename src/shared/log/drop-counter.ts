import { RepeatedLogFilter } from "../core/repeated-messages.ts";
import type { Clock } from "../timing/clock.ts";
import type { Log } from "./log.ts";

const KINDS = {
  span: { plural: "spans", level: "warn" },
  mirrored_request: { plural: "mirrored requests", level: "warn" },
  // The causes are a lost control plane, which has its own warning, and ordinary restarts.
  traffic_report: { plural: "traffic reports", level: "info" },
  traffic_row: { plural: "rows of the traffic statistics", level: "info" },
  status_report: { plural: "status reports", level: "warn" },
  forbidden_report: { plural: "reports", level: "warn" },
} as const;

export const PROXY_DROPS = { span: 0, mirrored_request: 0, traffic_report: 0 };
export const REPLICA_DROPS = {
  traffic_report: 0,
  traffic_row: 0,
  status_report: 0,
  forbidden_report: 0,
};

export type DropKind = keyof typeof PROXY_DROPS;
export type ReplicaDropCounter = DropCounter<keyof typeof REPLICA_DROPS>;

/** Counts and logs the data that a proxy or a replica drops. */
export class DropCounter<Kind extends keyof typeof KINDS = DropKind> {
  readonly totals: Record<Kind, number>;
  readonly #log: Log | undefined;
  readonly #clock: Clock;
  readonly #logged = new RepeatedLogFilter();

  constructor(log: Log | undefined, clock: Clock, initialTotals: Readonly<Record<Kind, number>>) {
    this.totals = { ...initialTotals };
    this.#log = log;
    this.#clock = clock;
  }

  /** @param cause a fixed text, which is logged at most once a minute. Details that vary belong in `fields`. */
  add(kind: Kind, count: number, cause: string, fields: object = {}): void {
    if (count === 0) return;
    this.totals[kind] += count;
    if (!this.#logged.isDue(cause, this.#clock.nowMs())) return;
    const { plural, level } = KINDS[kind];
    this.#log?.[level]({ ...fields, total: this.totals[kind] }, `${plural} were dropped: ${cause}`);
  }
}
