import type { AlarmNotice, AlarmSeverity } from "../core/alarm.ts";

/** What became of one attempt to send. `problem` never contains a secret. */
export type SendResult =
  /** `response`: that of a receiver whose refusals Weir may not recognize. */
  | { readonly isSent: true; readonly response?: string }
  | { readonly isSent: false; readonly problem: string; readonly retryAfterMs?: number };

/** A way to reach people. */
export interface AlarmChannel {
  /** `webhook`, `email`... */
  readonly name: string;
  /** Set when the channel has several recipients: each is a channel of its own, and is retried alone. */
  readonly recipient?: string;
  /** Whether one message can name all alarms of the notice. Default: always. */
  fits?(notice: AlarmNotice): boolean;
  /** `error`: it takes no warnings. */
  readonly severity: AlarmSeverity;
  /** One attempt within a time limit; never rejects. */
  send(notice: AlarmNotice): Promise<SendResult>;
}
