/**
 * Why a request over the bus got no reply. `no-responders`: the subject has no subscriber; ask another
 * replica at once. `timeout`: the request may have been received. `disconnected`: the bus is down.
 * `too-large`: the message exceeds the server's limit. `denied`: the server forbids it. `overload`: too many
 * requests are pending.
 */
export type BusRequestFailure =
  "no-responders" | "timeout" | "disconnected" | "too-large" | "denied" | "overload";

export class BusRequestError extends Error {
  override readonly name = "BusRequestError";
  readonly reason: BusRequestFailure;
  readonly subject: string;

  constructor(reason: BusRequestFailure, subject: string, cause?: unknown) {
    super(`request to ${subject}: ${reason}`, cause === undefined ? undefined : { cause });
    this.reason = reason;
    this.subject = subject;
  }
}
