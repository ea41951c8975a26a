import type * as wire from "../gen/weir/v1/admin.ts";
import {
  convert,
  count,
  flag,
  list,
  message,
  millis,
  named,
  optional,
  type ValueOf,
} from "./shape.ts";

const LISTENER = message<wire.Listener>()({ tls: flag });

const STATE_DIRECTORY = message<wire.StateDirectory>()({ freeBytes: count, totalBytes: count });

const PROCESS = message<wire.ProcessState>()({
  eventLoopLag: millis,
  heapUsedBytes: count,
  heapLimitBytes: count,
});

/** Without the resource store, which has a conversion of its own. */
export const STATUS = message<Omit<wire.GetStatusResponse, "policyStore">>()({
  epoch: count,
  version: count,
  settled: flag,
  uptime: millis,
  frozen: list(message<wire.FrozenScope>()({ frozenFor: millis })),
  now: named(
    "wallMs",
    convert(
      (now: Date | undefined) => now?.getTime() ?? 0,
      (ms) => new Date(ms),
    ),
  ),
  draining: flag,
  usage: list(message<wire.Usage>()({})),
  listeners: list(LISTENER),
  stateDirectory: optional(STATE_DIRECTORY),
  process: optional(PROCESS),
});

/** What an older server does not report is `undefined` or 0. */
export type StatusSummary = ValueOf<typeof STATUS>;

export type ListenerState = ValueOf<typeof LISTENER>;

export type StateDirectoryState = ValueOf<typeof STATE_DIRECTORY>;

export type ProcessState = ValueOf<typeof PROCESS>;
