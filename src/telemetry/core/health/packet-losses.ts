import { ALARM_WINDOW_MS } from "../stats-windows.ts";
import type { PacketCounts } from "../traffic-report.ts";
import { admitRow, forgetRows, type RowLimits } from "./evidence-rows.ts";
import { type Streak, StreakCounter } from "./streak.ts";

const LIMITS: RowLimits = { anyRows: 0, maxRows: 256 };

/** The packets that the agents on one machine have lost on their way to another machine. */
export interface LossEvidence {
  readonly from: string;
  readonly to: string;
  readonly lost: Streak;
}

interface LossRow extends Pick<LossEvidence, "from" | "to"> {
  readonly counter: StreakCounter;
  usedAtMs: number;
}

/** Counts the packets between the pairs of machines that have recently lost some. */
export class PacketLosses {
  readonly #rows = new Map<string, LossRow>();

  record({ from, address: to, sent, lost }: PacketCounts, nowMs: number): void {
    const newRow = (): LossRow => ({ from, to, counter: new StreakCounter(), usedAtMs: nowMs });
    const key = `${from} ${to}`;
    const row = admitRow(this.#rows, key, lost > 0, LIMITS, newRow);
    if (row === undefined) return;
    row.counter.add(lost, sent, nowMs);
    // Background loss ends its streak at once, and must not keep its row.
    if (row.counter.isOpen(nowMs)) row.usedAtMs = nowMs;
    else this.#rows.delete(key);
  }

  read(nowMs: number): LossEvidence[] {
    forgetRows(this.#rows, nowMs - ALARM_WINDOW_MS);
    return Array.from(this.#rows.values(), ({ from, to, counter }) => ({
      from,
      to,
      lost: counter.read(nowMs),
    }));
  }
}
