import type { AlarmNotice, AlarmSeverity } from "./core/alarm.ts";

/** The result of one attempt to send a notification. `problem` never contains a secret. */
export type SendResult =
  /** `response` holds the receiver's reply if it could be an error in a format that Weir does not recognize. */
  | { readonly isSent: true; readonly response?: string }
  | { readonly isSent: false; readonly problem: string; readonly retryAfterMs?: number };

export interface AlarmChannel {
  /** The channel type, such as `webhook` or `email`. */
  readonly name: string;
  /** Set if several recipients are configured. Each recipient is a separate channel with its own retries. */
  readonly recipient?: string;
  /** Whether one message can name all alarms of the notice. Default: always. */
  fits?(notice: AlarmNotice): boolean;
  /** The minimum severity that the channel sends. */
  readonly severity: AlarmSeverity;
  /** Makes one attempt, which ends at a timeout or when `signal` aborts. Never rejects. */
  send(notice: AlarmNotice, signal?: AbortSignal): Promise<SendResult>;
}
