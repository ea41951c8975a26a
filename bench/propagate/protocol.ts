/** Messages between the propagate bench and its client processes. */

/** The system whose path from a write to a watcher is measured. */
export type Way = "weir" | "bare" | "etcd";

export type WriterCommand =
  | { readonly type: "open"; readonly way: Way; readonly address: string }
  | { readonly type: "run"; readonly perSecond: number; readonly count: number };

/** A writer's report of one run. */
export interface WriterReport {
  /** 99th percentile of the writes' own delay, which the bench's timer causes. */
  readonly lateMsP99: number;
}

export type WatcherCommand =
  | { readonly type: "open"; readonly way: Way; readonly address: string }
  | { readonly type: "expect"; readonly count: number };

/** Times from a write's due time to its receipt, over all expected changes. */
export interface Latencies {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
  readonly missing: number;
}

/** Successive changes go to different instances, so that no change replaces another one under way. */
export const INSTANCES = 1_000;

/** The label, or the start of the value, that carries the time, as digits of nanoseconds. */
export const STAMP_LABEL = "sent";
export const STAMP_DIGITS = 16;
export const NO_STAMP = "0".repeat(STAMP_DIGITS);

/** Monotonic time, shared by all processes of a machine (Linux). */
export function nowNs(): number {
  return Number(process.hrtime.bigint());
}

export function stampOf(ns: number): string {
  return String(Math.round(ns)).padStart(STAMP_DIGITS, "0");
}

/** Lengths of the bare path's messages, in bytes. */
export interface Sizes {
  readonly request: number;
  readonly response: number;
  readonly delta: number;
  readonly update: number;
}

export const ETCD_PREFIX = "/weir/bench/";
