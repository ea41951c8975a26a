/** Runs one row in both sizes at the same time, so that changes in the machine's speed affect both alike. */
import { setTimeout as delay } from "node:timers/promises";
import { median } from "../median.ts";
import type { IdleCost } from "./idle-cost.ts";
import { longestStallMs, type Metered, rest, type Usage, usageOf } from "./meters.ts";
import type { Row, Setup } from "./row.ts";

/** The role of a process that runs only for one operation, such as a command. */
const STARTED = "started";

/** The idle cost is an estimate, which must not erase the cost of a round that had to wait for a core. */
const MIN_KEPT_SHARE = 0.5;

/** A scene in one size. */
export interface Side<S> {
  readonly setup: S;
  readonly idleCosts: ReadonlyMap<string, IdleCost>;
}

/** The CPU time and the bytes are those of one operation. */
export interface Cost extends Usage {
  readonly stallMs: number | null;
}

export interface Measured {
  /** For each size, the cost by role. */
  readonly costs: readonly ReadonlyMap<string, Cost>[];
  readonly operationsPerRound: number;
}

export async function measureRow<S extends Setup>(
  row: Row<S>,
  sides: readonly Side<S>[],
  minRounds = row.rhythm.minRounds,
): Promise<Measured> {
  const meters = sides.map((side) => new SideMeter(row, side));
  const onBoth = <T>(step: (meter: SideMeter<S>) => T): Promise<Awaited<T>[]> =>
    allEnded(meters.map(async (meter) => step(meter)));
  const { warmUpMs, roundMs, paceMs, totalMs } = row.rhythm;
  const repeatFor = async (periodMs: number): Promise<number> => {
    const endMs = performance.now() + periodMs;
    let count = 0;
    do {
      await Promise.all([onBoth((meter) => meter.run()), paceMs > 0 && delay(paceMs + 1)]);
      count++;
    } while (performance.now() < endMs);
    return count;
  };
  await onBoth(({ setup }) => row.prepare?.(setup));
  // Stalls count during the warm-up too, because the first read may build an index.
  await onBoth((meter) => longestStallMs(meter.processes));
  if (warmUpMs > 0) {
    await onBoth(({ setup }) => row.before?.(setup));
    await repeatFor(warmUpMs);
  }
  const counts: number[] = [];
  const endMs = performance.now() + totalMs;
  while (counts.length < minRounds || performance.now() < endMs) {
    await onBoth(({ setup }) => row.before?.(setup));
    await onBoth((meter) => meter.beginRound());
    const count = await repeatFor(roundMs);
    await onBoth((meter) => meter.endRound(count));
    counts.push(count);
  }
  const costs = await onBoth((meter) => meter.costs());
  await onBoth(({ setup }) => row.verify?.(setup));
  return { costs, operationsPerRound: median(counts) };
}

/** Like `Promise.all`, but a failure also waits for the other tasks, which would otherwise disturb the next row. */
export async function allEnded<T>(tasks: readonly Promise<T>[]): Promise<Awaited<T>[]> {
  await Promise.allSettled(tasks);
  return Promise.all(tasks);
}

class SideMeter<S extends Setup> {
  readonly setup: S;
  readonly #row: Row<S>;
  readonly #idleCosts: Side<S>["idleCosts"];
  readonly #roles: readonly string[];
  readonly #rounds = new Map<string, Usage[]>();
  #begun: { readonly atMs: number; readonly usages: readonly Usage[] } | undefined;

  constructor(row: Row<S>, { setup, idleCosts }: Side<S>) {
    this.setup = setup;
    this.#row = row;
    this.#idleCosts = idleCosts;
    this.#roles = [...row.serving, ...(row.peers ?? [])];
  }

  get processes(): Metered[] {
    return this.#roles.flatMap((role) => this.#processesOf(role));
  }

  async run(): Promise<void> {
    const usage = await this.#row.run?.(this.setup);
    if (usage && this.#begun) this.#rounds.getOrInsert(STARTED, []).push(usage);
  }

  async beginRound(): Promise<void> {
    await rest(this.processes);
    const usages = this.#roles.map((role) => usageOf(this.#processesOf(role)));
    this.#begun = { atMs: performance.now(), usages };
  }

  async endRound(count: number): Promise<void> {
    await rest(this.processes);
    const periodMs = performance.now() - (this.#begun?.atMs ?? 0);
    // A row without an operation reports the cost of one second.
    const units = this.#row.run ? count : periodMs / 1_000;
    for (const [i, role] of this.#roles.entries()) {
      const [from, to] = [this.#begun?.usages[i] as Usage, usageOf(this.#processesOf(role))];
      const usedMs = to.cpuMs - from.cpuMs;
      const idleMs = this.#row.run ? (this.#idleCosts.get(role)?.(periodMs) ?? 0) : 0;
      this.#rounds.getOrInsert(role, []).push({
        cpuMs: Math.max(usedMs - idleMs, usedMs * MIN_KEPT_SHARE) / units,
        writtenBytes: (to.writtenBytes - from.writtenBytes) / units,
        memoryBytes: to.memoryBytes,
      });
    }
  }

  async costs(): Promise<Map<string, Cost>> {
    const costs = new Map<string, Cost>();
    for (const [role, rounds] of this.#rounds) {
      costs.set(role, {
        cpuMs: median(rounds.map(({ cpuMs }) => cpuMs)),
        writtenBytes: median(rounds.map(({ writtenBytes }) => writtenBytes)),
        memoryBytes: Math.max(...rounds.map(({ memoryBytes }) => memoryBytes)),
        stallMs: role === STARTED ? null : await longestStallMs(this.#processesOf(role)),
      });
    }
    return costs;
  }

  #processesOf(role: string): readonly Metered[] {
    const processes = this.setup.processes.get(role);
    if (processes === undefined) throw new Error(`the scene has no process in the role ${role}`);
    return processes;
  }
}
