import type * as wire from "../gen/weir/v1/admin.ts";
import { POLICY_STORE } from "../routing/policy-wire.ts";
import {
  count,
  flag,
  list,
  message,
  millis,
  named,
  optional,
  type ValueOf,
  wallMillis,
} from "../shared/wire/shape.ts";

/** The name of the usage entry for the heap that live data takes, in MiB. */
export const HEAP_USAGE = "heap-mib";

const LISTENER = message<wire.Listener>()({ tls: flag });

const STATE_DIRECTORY = message<wire.StateDirectory>()({ freeBytes: count, totalBytes: count });

const PROCESS = message<wire.ProcessState>()({
  eventLoopLag: millis,
  heapUsedBytes: count,
  heapLimitBytes: count,
  containerLimitBytes: count,
});

export const SERVER_STATUS_CODEC = message<wire.GetStatusResponse>()({
  epoch: count,
  version: count,
  settled: flag,
  cutOff: flag,
  uptime: millis,
  frozen: list(message<wire.FrozenScope>()({ frozenFor: millis })),
  now: named("wallMs", wallMillis),
  draining: flag,
  usage: list(message<wire.Usage>()({})),
  listeners: list(LISTENER),
  stateDirectory: optional(STATE_DIRECTORY),
  process: optional(PROCESS),
  policyStore: optional(POLICY_STORE),
});

/** The server status without the resource store. */
export type StatusSummary = Omit<ValueOf<typeof SERVER_STATUS_CODEC>, "policyStore">;

export type ListenerState = ValueOf<typeof LISTENER>;

export type StateDirectoryState = ValueOf<typeof STATE_DIRECTORY>;

export type ServerProcessState = ValueOf<typeof PROCESS>;
