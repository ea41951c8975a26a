import type { AlarmNotice, AlarmSeverity } from "../core/alarm.ts";

/** What became of one attempt to send. `problem` never contains a secret. */
export type SendResult =
  /** `problem`: some recipients were refused. */
  | { readonly isSent: true; readonly problem?: string }
  | { readonly isSent: false; readonly problem: string; readonly retryAfterMs?: number };

/** A way to reach people. */
export interface AlarmChannel {
  /** `webhook`, `email`... */
  readonly name: string;
  /** `error`: it takes no warnings. */
  readonly severity: AlarmSeverity;
  /** One attempt within a time limit; never rejects. */
  send(notice: AlarmNotice): Promise<SendResult>;
}
