import { setTimeout as delay } from "node:timers/promises";
import type { WatcherCheck } from "../../support/client/watcher-check.ts";
import type { RegistrationTruth } from "../../support/registry/mesh-truth.ts";
import type { Replica } from "../harness/cluster.ts";
import { type ReplicaTable, readReplicaTable, tableDifferences } from "./replica-table.ts";

/** The polling interval. Together with the time to read three tables, it limits the timings' precision. */
const POLL_MS = 200;

/** Half of the allowed convergence time. Differences that last longer are reported as late. */
const LATE_MS = 5_000;

/** The maximum number of differences in a failure message. */
const QUOTED_LINES = 15;

export interface ConvergenceInputs {
  readonly replicas: readonly Replica[];
  readonly truth: RegistrationTruth;
  readonly check: WatcherCheck;
}

export interface ConvergenceResult {
  /** The time until all replicas' tables were equal and matched the expected state. */
  readonly tablesMs: number;
  /** The time until every watcher's lists also matched the expected state. */
  readonly watchersMs: number;
  /** The differences that remained at the end; empty on success. */
  readonly problems: readonly string[];
  /** The differences that remained after `LATE_MS`, even if they were resolved later. */
  readonly late: readonly string[];
}

/**
 * Waits until all replicas and all watchers have the expected state.
 * @param graceMs changes more recent than this may still be propagating, and are ignored
 */
export async function waitUntilAgreed(
  agreement: ConvergenceInputs,
  { graceMs, timeoutMs }: { graceMs: number; timeoutMs: number },
): Promise<ConvergenceResult> {
  const startedAt = performance.now();
  let tablesMs: number | undefined;
  let late: readonly string[] = [];
  for (;;) {
    const tableProblems = await whatDiffers(agreement, graceMs);
    const elapsedMs = Math.round(performance.now() - startedAt);
    if (tableProblems.length === 0) tablesMs ??= elapsedMs;
    const problems = [...tableProblems, ...agreement.check.mismatches(graceMs)];
    if (problems.length === 0 || elapsedMs > timeoutMs) {
      const times = { tablesMs: tablesMs ?? elapsedMs, watchersMs: elapsedMs };
      return { ...times, late, problems: truncateLines(problems) };
    }
    if (late.length === 0 && elapsedMs > LATE_MS) late = truncateLines(problems);
    await delay(POLL_MS);
  }
}

async function whatDiffers(
  { replicas, truth }: ConvergenceInputs,
  graceMs: number,
): Promise<string[]> {
  const startedAt = performance.now();
  const tables = new Map<string, ReplicaTable>();
  try {
    await Promise.all(
      replicas.map(async (replica) => tables.set(replica.id, await readReplicaTable(replica))),
    );
  } catch (error) {
    return [`a replica does not answer: ${String(error)}`];
  }
  // Also ignore changes made while the tables were being read, because only some tables include them.
  const recentMs = graceMs + (performance.now() - startedAt);
  const isRecent = (key: string): boolean => truth.isRecent(key, recentMs);
  return [...tableDifferences(tables, isRecent), ...deviationsFromTruth(tables, truth, isRecent)];
}

function deviationsFromTruth(
  tables: ReadonlyMap<string, ReplicaTable>,
  truth: RegistrationTruth,
  isRecent: (key: string) => boolean,
): string[] {
  const lines: string[] = [];
  for (const [name, table] of tables) {
    for (const service of truth.services()) {
      for (const key of truth.keysOf(service)) {
        const seen = table.get(key)?.registrationId;
        const verdict = isRecent(key) ? "right" : truth.judge(key, seen);
        if (verdict !== "right") lines.push(`${name} ${key} ${verdict} ${seen}`);
      }
    }
  }
  return lines;
}

function truncateLines(lines: readonly string[]): string[] {
  if (lines.length <= QUOTED_LINES) return [...lines];
  return [...lines.slice(0, QUOTED_LINES), `and ${lines.length - QUOTED_LINES} more`];
}
