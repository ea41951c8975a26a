import { invalidArgument } from "../../shared/core/violations.ts";

const DEFAULT_DRAIN_MS = 30_000;
const MAX_DRAIN_MS = 600_000;

/** @throws MeshError INVALID_ARGUMENT */
export function drainDeadlineMs(givenMs = DEFAULT_DRAIN_MS): number {
  if (givenMs >= 0 && givenMs <= MAX_DRAIN_MS) return givenMs;
  throw invalidArgument([
    { field: "deadline", description: `must be 0 s..${MAX_DRAIN_MS / 1_000} s` },
  ]);
}
