import type { Msg, NatsConnection, NatsError, Subscription } from "nats";
import type { BusMessage, BusSubscription } from "../../shared/nats/bus.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { NatsDenials } from "./nats-denials.ts";

export interface NatsSubscriptionsOptions {
  readonly clock: Clock;
  readonly denials: NatsDenials;
  /** Answers a request. @returns false when the reply was not sent */
  readonly reply: (subject: string, payload: Uint8Array) => boolean;
  /** Called when the server denies a pattern. The subscription is retried automatically. */
  readonly denied: (pattern: string) => void;
  readonly listenerFailed: (error: unknown, subject: string) => void;
}

interface Entry {
  readonly pattern: string;
  readonly listener: (message: BusMessage) => void;
  /** The subscription on the newest connection. */
  subscription: Subscription | undefined;
  cancelRetry: (() => void) | undefined;
}

/** Subscriptions that outlive their connections. */
export class NatsSubscriptions {
  readonly #options: NatsSubscriptionsOptions;
  readonly #entries = new Set<Entry>();
  /**
   * The connections in use, newest last; two while the bus moves to another server. Messages from other connections are
   * ignored, because a frozen connection may still deliver after it was abandoned.
   */
  readonly #live: NatsConnection[] = [];

  constructor(options: NatsSubscriptionsOptions) {
    this.#options = options;
  }

  add(pattern: string, listener: (message: BusMessage) => void): BusSubscription {
    const entry: Entry = { pattern, listener, subscription: undefined, cancelRetry: undefined };
    this.#entries.add(entry);
    for (const connection of this.#live) this.#subscribe(entry, connection);
    return {
      close: () => {
        if (!this.#entries.delete(entry)) return;
        entry.cancelRetry?.();
        end(entry.subscription);
      },
    };
  }

  has(pattern: string): boolean {
    return [...this.#entries].some((entry) => entry.pattern === pattern);
  }

  /** Subscribes to everything on a new connection; an older one still delivers until `detach`. */
  attach(connection: NatsConnection): void {
    this.#live.push(connection);
    for (const entry of this.#entries) this.#subscribe(entry, connection);
  }

  detach(connection: NatsConnection): void {
    const at = this.#live.indexOf(connection);
    if (at !== -1) this.#live.splice(at, 1);
  }

  close(): void {
    for (const entry of this.#entries) entry.cancelRetry?.();
    this.#entries.clear();
    this.#live.length = 0;
  }

  #subscribe(entry: Entry, connection: NatsConnection): void {
    entry.cancelRetry?.();
    entry.cancelRetry = undefined;
    const { denials } = this.#options;
    try {
      entry.subscription = connection.subscribe(entry.pattern, {
        callback: (error, message) => this.#deliver(entry, connection, error, message),
      });
    } catch {
      // The connection is closed, and that event has not arrived yet; the next connection subscribes.
      return;
    }
    denials.retry(connection, "subscribe", entry.pattern);
  }

  /** Must not throw, because the client's parser calls it and would stop. */
  #deliver(entry: Entry, connection: NatsConnection, error: NatsError | null, message: Msg): void {
    if (!this.#live.includes(connection) || !this.#entries.has(entry)) return;
    if (error !== null) {
      this.#retryLater(entry, connection);
      return;
    }
    try {
      entry.listener(new NatsMessage(message, this.#options.reply));
    } catch (thrown) {
      this.#options.listenerFailed(thrown, message.subject);
    }
  }

  #retryLater(entry: Entry, connection: NatsConnection): void {
    const { clock, denials, denied } = this.#options;
    entry.subscription = undefined;
    const waitMs = denials.add("subscribe", entry.pattern);
    entry.cancelRetry?.();
    entry.cancelRetry = clock.after(waitMs, () => {
      if (this.#live.includes(connection)) this.#subscribe(entry, connection);
    });
    denied(entry.pattern);
  }
}

class NatsMessage implements BusMessage {
  readonly #message: Msg;
  readonly #reply: (subject: string, payload: Uint8Array) => boolean;

  constructor(message: Msg, reply: (subject: string, payload: Uint8Array) => boolean) {
    this.#message = message;
    this.#reply = reply;
  }

  get subject(): string {
    return this.#message.subject;
  }

  get payload(): Uint8Array {
    return this.#message.data;
  }

  reply(payload: Uint8Array): boolean {
    return this.#reply(this.#message.reply ?? "", payload);
  }
}

function end(subscription: Subscription | undefined): void {
  try {
    subscription?.unsubscribe();
  } catch {
    // The subscription's connection is already closed.
  }
}
