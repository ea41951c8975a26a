import { DebugEvents, ErrorCode, Events, type NatsConnection, type Status } from "nats";
import { Backoff } from "../core/backoff.ts";
import type { Random } from "../core/random.ts";
import type { Clock } from "../timing/clock.ts";
import { waitForEvent } from "../timing/wait-for-event.ts";
import type { BusProblem } from "./bus.ts";
import { explainNatsError } from "./nats-problem.ts";
import type { NatsServer } from "./nats-settings.ts";
import { shuffled } from "./shuffled.ts";
import { TimedOutError, withNatsTimeout } from "./within-time.ts";

/**
 * The backoff between connection attempts, with full jitter. The cap is low because replicas diverge while they are
 * disconnected, and there are too few of them to overload a restarted server.
 */
const BACKOFF = { baseMs: 200, capMs: 2_000 };

/** After a connection has lasted this long, the reconnect backoff is reset. */
const HEALTHY_AFTER_MS = 10_000;

/** Limits the wait for the NATS client's `drain`, which never finishes while the link is down. */
const DRAIN_LIMIT_MS = 3_000;

/** The callbacks of a `NatsLink`. Only `ready` may throw or reject. */
export interface NatsLinkEvents {
  /** Prepares a new connection before it replaces the former one. Rejects when it cannot be used. */
  ready(connection: NatsConnection, server: NatsServer): Promise<void>;
  /** Called when the connection has failed and no replacement is open. */
  lost(connection: NatsConnection, problem: BusProblem): void;
  /** Called when a replaced connection has been drained. */
  replaced(connection: NatsConnection): void;
  /** An attempt failed, or the server announced that it is shutting down. */
  problem(problem: BusProblem): void;
  denied(operation: "publish" | "subscribe", subject: string): void;
}

export interface NatsLinkOptions {
  /** The servers to dial. A list is shuffled; a function's result is tried in order. */
  readonly servers: readonly NatsServer[] | (() => readonly NatsServer[]);
  readonly dial: (server: NatsServer) => Promise<NatsConnection>;
  readonly events: NatsLinkEvents;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Keeps one connection to any of the servers, until `close`.
 *
 *   dialling -ready-> connected -broken, stale-> waiting -> dialling (the next server)
 *                       | the server shuts down (lame duck)
 *                       v
 *                     dialling beside it -ready-> connected, and the former one is drained
 */
export class NatsLink {
  readonly #options: NatsLinkOptions;
  readonly #servers: () => readonly NatsServer[];
  #next = 0;
  readonly #backoff: Backoff;
  #current: NatsConnection | undefined;
  #isClosed = false;
  #wake: (() => void) | undefined;

  constructor(options: NatsLinkOptions) {
    this.#options = options;
    this.#backoff = new Backoff(options.random, BACKOFF);
    const { servers, random } = options;
    const order = typeof servers === "function" ? [] : shuffled(servers, random);
    this.#servers = typeof servers === "function" ? servers : () => order;
  }

  /** Connects in the background, as soon as a server is up. */
  start(): void {
    this.#keep().catch((error: unknown) => {
      // The loop should never reject. If it does, report the error, because the bus will stay disconnected.
      this.#options.events.problem(explainNatsError("", error));
    });
  }

  /** Drains the connection, for three seconds at most. */
  async close(): Promise<void> {
    this.#isClosed = true;
    this.#wake?.();
    const connection = this.#current;
    this.#current = undefined;
    if (connection !== undefined) await this.#leave(connection);
  }

  async #keep(): Promise<void> {
    while (!this.#isClosed) {
      const hold = await this.#attempt();
      if (hold !== undefined) {
        const sinceMs = this.#options.clock.nowMs();
        await hold.isOver;
        if (typeof this.#options.servers === "function") this.#next = 0;
        const heldMs = this.#options.clock.nowMs() - sinceMs;
        if (heldMs >= HEALTHY_AFTER_MS) this.#backoff.reset();
      }
      await this.#pause();
    }
  }

  /** Connects once. Returns `undefined` on failure. `isOver` resolves when a new connection is needed. */
  async #attempt(): Promise<{ readonly isOver: Promise<void> } | undefined> {
    const { dial, events } = this.#options;
    const servers = this.#servers();
    const server = servers[this.#next++ % servers.length];
    if (server === undefined) return undefined;
    let connection: NatsConnection | undefined;
    try {
      connection = await dial(server);
      if (!this.#isClosed) await events.ready(connection, server);
    } catch (error) {
      if (connection !== undefined) abandon(connection);
      if (!this.#isClosed) events.problem(explainNatsError(server.url, error));
      return undefined;
    }
    if (this.#isClosed) {
      abandon(connection);
      return undefined;
    }
    const former = this.#current;
    this.#current = connection;
    if (former !== undefined) {
      this.#leave(former).then(() => events.replaced(former), abandon.bind(undefined, former));
    }
    return { isOver: this.#hold(connection, server) };
  }

  /** Resolves when the connection is closed or should be replaced. */
  #hold(connection: NatsConnection, server: NatsServer): Promise<void> {
    const { events } = this.#options;
    return new Promise((resolve) => {
      const lose = (error: unknown): void => {
        if (this.#current === connection) {
          this.#current = undefined;
          events.lost(connection, explainNatsError(server.url, error));
        }
        resolve();
      };
      const onStatus = (status: Status): void => {
        if (this.#current !== connection) return;
        if (status.type === DebugEvents.StaleConnection) {
          // Does not wait for `closed`, because the NATS client first flushes its writes, which may hang on a dead
          // link.
          lose(new TimedOutError("it answers no pings: is it overloaded or frozen?"));
        } else if (status.type === Events.LDM) {
          const message = `NATS server ${server.url} is shutting down: moving to another one`;
          events.problem({ kind: "unreachable", message });
          resolve();
        } else if (status.type === Events.Error) this.#onError(status, server);
      };
      connection.closed().then(lose, lose);
      follow(connection, onStatus).catch(lose);
    });
  }

  #onError({ data, permissionContext }: Status, server: NatsServer): void {
    const { events } = this.#options;
    if (permissionContext !== undefined) {
      const isPublish = permissionContext.operation === "publish";
      events.denied(isPublish ? "publish" : "subscribe", permissionContext.subject);
    } else if (data !== ErrorCode.AuthenticationExpired && data !== ErrorCode.AccountExpired) {
      const message = `NATS server ${server.url} reports an error: ${String(data)}`;
      events.problem({ kind: "protocol", message });
    }
  }

  async #leave(connection: NatsConnection): Promise<void> {
    try {
      await withNatsTimeout(connection.drain(), DRAIN_LIMIT_MS, this.#options.clock, "draining");
    } catch {
      abandon(connection);
    }
  }

  async #pause(): Promise<void> {
    if (this.#isClosed) return;
    await waitForEvent(this.#options.clock, this.#backoff.nextMs(), (wake) => {
      this.#wake = wake;
    });
  }
}

async function follow(
  connection: NatsConnection,
  onStatus: (status: Status) => void,
): Promise<void> {
  for await (const status of connection.status()) onStatus(status);
}

function abandon(connection: NatsConnection): void {
  connection.close().catch(() => undefined);
}
