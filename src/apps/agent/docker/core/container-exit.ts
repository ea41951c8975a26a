import type { ApplicationExit } from "../../../../shared/core/application-exit.ts";
import { actualStopSignal, type Container, type SentSignal } from "./container.ts";

/** The longest time from a container's removal from the mesh to Docker's report of the exit that has caused it. */
const MAX_EXIT_LAG_MS = 30_000;

/** A container can survive the kill of one of its processes, so only an `oom` event this close to the exit explains it. */
const OUT_OF_MEMORY_MS = 5_000;

/** What Docker's events tell about the end of a container's process. Times are wall-clock times. */
export interface ContainerExit {
  /** 128 plus the signal's number, if a signal has ended the process. */
  readonly code: number;
  readonly atMs: number;
  readonly outOfMemoryAtMs: number | undefined;
  readonly signals: readonly SentSignal[];
}

/** A container's process that has left the mesh. */
export interface WithdrawnProcess {
  readonly startedAtMs: number;
  readonly withdrawnAtMs: number;
  /** Set once the exit is known, so that the exits of later processes in a crash loop do not replace it. */
  readonly exitedAtMs?: number;
}

/**
 * Returns how a process has ended without being asked to. `docker stop` and Compose always begin with the stop signal, so
 * a SIGKILL alone is a crash.
 * @returns `undefined` after a stop, or if the exit is not why the process has left the mesh
 */
export function findUnplannedExit(
  container: Container,
  { startedAtMs, withdrawnAtMs, exitedAtMs }: WithdrawnProcess,
  { code, atMs, outOfMemoryAtMs = Number.NEGATIVE_INFINITY, signals }: ContainerExit,
): ApplicationExit | undefined {
  if (atMs < startedAtMs || atMs > (exitedAtMs ?? withdrawnAtMs + MAX_EXIT_LAG_MS))
    return undefined;
  const stopSignals = [container.stopSignal, actualStopSignal(container)];
  if (signals.some((one) => one.atMs >= startedAtMs && stopSignals.includes(one.signal)))
    return undefined;
  const isNear =
    outOfMemoryAtMs >= startedAtMs && Math.abs(atMs - outOfMemoryAtMs) <= OUT_OF_MEMORY_MS;
  return { code, signal: "", isOutOfMemory: isNear && code !== 0 };
}
