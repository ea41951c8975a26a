import type { NatsConnection } from "nats";
import { isSubject } from "../../shared/nats/core/subjects.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { BusRequestFailure } from "../core/bus-request-error.ts";
import type { NatsDenials } from "./nats-denials.ts";

/** After this many unconfirmed bytes, a ping checks whether the server has read them. */
const CONFIRM_EVERY_BYTES = 256 * 1024;

/**
 * This process refuses to publish while the NATS server has not yet read this many of the bytes sent to it. A healthy
 * server reads this amount in under a second. Without the limit, this process would buffer every message for a frozen
 * server until the connection's pings time out.
 */
const MAX_UNREAD_BYTES = 16 * 1024 * 1024;

/** The interval of the pings that measure the round trip time, even without traffic. */
const MEASURE_EVERY_MS = 5_000;

export type SendRefusal = Exclude<BusRequestFailure, "no-responders" | "timeout">;

/**
 * Sends a message or rejects it at once, because the `nats` client buffers without limit for a server that does not
 * read. Ping responses arrive in order, so they show how much the server has read.
 */
export class NatsOutbox {
  readonly #clock: Clock;
  readonly #denials: NatsDenials;
  #connection: NatsConnection | undefined;
  #sentBytes = 0;
  #readBytes = 0;
  #isPinging = false;
  #stopMeasuring: (() => void) | undefined;
  #maxPayloadBytes = 0;
  rttMs: number | undefined;

  constructor(clock: Clock, denials: NatsDenials) {
    this.#clock = clock;
    this.#denials = denials;
  }

  get isOpen(): boolean {
    return this.#connection !== undefined;
  }

  /** The server's current limit, which may change when its configuration is reloaded. */
  get maxPayloadBytes(): number {
    const limit = this.#connection?.info?.max_payload;
    if (limit !== undefined) this.#maxPayloadBytes = limit;
    return this.#maxPayloadBytes;
  }

  open(connection: NatsConnection): void {
    this.#connection = connection;
    this.#sentBytes = 0;
    this.#readBytes = 0;
    this.#isPinging = false;
    this.#stopMeasuring?.();
    this.#measure(connection);
  }

  shut(): void {
    // Remember the server's payload limit while disconnected.
    this.#maxPayloadBytes = this.maxPayloadBytes;
    this.#connection = undefined;
    this.#stopMeasuring?.();
    this.rttMs = undefined;
  }

  /** @returns `undefined` if the connection accepted the message */
  send(subject: string, payload: Uint8Array): SendRefusal | undefined {
    const connection = this.accept(subject, payload.length);
    if (typeof connection === "string") return connection;
    try {
      connection.publish(subject, payload);
    } catch {
      // The connection is closed or draining, and that event has not arrived yet.
      return "disconnected";
    }
    return undefined;
  }

  /** Checks and counts a message before it is sent. @returns the connection to use, or the refusal */
  accept(subject: string, bytes: number): NatsConnection | SendRefusal {
    const connection = this.#connection;
    if (connection === undefined) return "disconnected";
    if (bytes > this.maxPayloadBytes) return "too-large";
    if (!isSubject(subject) || this.#denials.isRefused(subject)) return "denied";
    if (this.#sentBytes - this.#readBytes > MAX_UNREAD_BYTES) return "overload";
    this.#sentBytes += bytes + subject.length;
    if (this.#sentBytes - this.#readBytes >= CONFIRM_EVERY_BYTES) this.#ping(connection);
    if (this.#denials.has("publish", subject)) this.#denials.retry(connection, "publish", subject);
    return connection;
  }

  #measure(connection: NatsConnection): void {
    this.#ping(connection);
    this.#stopMeasuring = this.#clock.after(MEASURE_EVERY_MS, () => this.#measure(connection));
  }

  #ping(connection: NatsConnection): void {
    if (this.#isPinging) return;
    this.#isPinging = true;
    const upTo = this.#sentBytes;
    const sinceMs = this.#clock.nowMs();
    connection.flush().then(
      () => {
        if (this.#connection !== connection) return;
        this.#isPinging = false;
        this.#readBytes = upTo;
        this.rttMs = this.#clock.nowMs() - sinceMs;
        if (this.#sentBytes - upTo >= CONFIRM_EVERY_BYTES) this.#ping(connection);
      },
      () => undefined,
    );
  }
}
