import { type AttemptTarget, EXTERNAL_IDLE_SECONDS } from "../../shared/core/attempt-target.ts";
import {
  type ConnectionOwner,
  EndpointConnection,
  type RequestCarrier,
} from "../connections/endpoint-connection.ts";
import type { PoolTlsSupport } from "../connections/endpoint-socket.ts";
import { PoolPermits } from "../connections/pool-permits.ts";
import type { PoolWaitState } from "../connections/pool-wait.ts";
import type { ConnectionPool } from "../connections/pools-by-process.ts";
import { IdleLimit } from "../core/idle-limit.ts";
import { PoolWaitQueue, type QueuedRequest } from "../core/pool-waiters.ts";
import type { AttemptLimits } from "../exchange.ts";
import { MUX_PROTOCOL } from "../mux/frames.ts";
import { MuxClient } from "../mux/mux-client.ts";
import { StreamOpenThrottle } from "../mux/stream-open-throttle.ts";
import type { ConnectionPermits, PermitHolder } from "../relay/connection-permits.ts";

export interface ConnectionWaiter<Carrier = RequestCarrier> extends QueuedRequest {
  /** Whether the request would be lost if the endpoint closed the connection just then. Default: `false`. */
  readonly isUnrepeatable?: boolean;
  connected(connection: Carrier): void;
  connectFailed(error: Error): void;
  /** Fails a request that has waited too long, because the endpoint is overloaded. */
  foundNoRoom(): void;
}

export interface Http1ConnectionSource extends PoolWaitState {
  /** @returns a connection, or `undefined` if `waiter` will be called later with a connection or an error. */
  take(waiter: ConnectionWaiter, limits: AttemptLimits): RequestCarrier | undefined;
  forget(waiter: ConnectionWaiter): void;
  release(connection: RequestCarrier, keepAliveSeconds?: number): void;
}

/**
 * An idle connection is closed after this many sweeps. Node's servers close idle connections after 5 s, and a request
 * must not use a closing connection.
 */
const MAX_IDLE_SWEEPS = 4;

/** Upper limit for the timeout in an endpoint's Keep-Alive header. */
const MAX_KEEP_ALIVE_SECONDS = 60;

/**
 * For how many one-second sweeps connections are not reused after an endpoint closed a connection right after the
 * connection's first response.
 */
const DISTRUST_SWEEPS = 60;

/**
 * Limits concurrent TLS handshakes. A handshake costs as much as dozens of requests, so a burst finishes sooner on the
 * connections that are already open.
 */
const MAX_HANDSHAKES = 16;

/** How often a full pool looks for long-lived streams to exempt from its limit. Far below the connect timeout. */
const STREAM_CHECK_MS = 50;

/** HTTP/1.1 connections to one process of an endpoint. The most recently used one is reused first. */
export class Http1Pool
  implements ConnectionPool, PermitHolder, ConnectionOwner, Http1ConnectionSource
{
  readonly target: AttemptTarget;
  readCount = 0;
  openedCount = 0;
  readonly #idle: EndpointConnection[] = [];
  readonly #all = new Set<EndpointConnection>();
  /** The WebSockets and event streams among `#all`. They do not count against the limit, and are not reused. */
  readonly #longLived = new Set<EndpointConnection>();
  /** Multiplexed TLS connections to an agent. Each carries many of the connections in `#all` as streams. */
  readonly #shared = new Map<EndpointConnection, MuxClient>();
  /** Whether the next TLS connection is expected to be multiplexed, so that one handshake is enough. */
  #mayShare: boolean;
  readonly #waiting = new PoolWaitQueue<ConnectionWaiter<EndpointConnection>>(() =>
    performance.now(),
  );
  readonly #dropped = new WeakSet<EndpointConnection>();
  readonly #pace = new StreamOpenThrottle();
  #connecting = 0;
  /** When the connection limit last prevented a new connection. */
  #fullAtMs = Number.NEGATIVE_INFINITY;
  /** The number of one-second sweeps for which connections are still not reused. */
  #distrustSweeps = 0;
  #isRetired = false;
  #streamCheck: NodeJS.Timeout | undefined;
  /** The limits of the latest request. They are updated per request, because the service's settings may change. */
  #limits: AttemptLimits | undefined;

  readonly #tls: PoolTlsSupport | undefined;
  readonly #permits: PoolPermits;
  readonly #idleLimit: IdleLimit;

  constructor(target: AttemptTarget, tls?: PoolTlsSupport, permits?: ConnectionPermits) {
    this.#permits = new PoolPermits(permits, `http1 ${target.key} ${target.port}`, this);
    this.#tls = tls;
    this.#idleLimit = new IdleLimit(target.tls !== undefined);
    this.#mayShare = target.tls?.kind === "mesh";
    this.target = target;
  }

  /** Whether the connection limit was reached recently. The current count is unreliable, as connections come and go. */
  isFull({ connectTimeoutMs }: AttemptLimits): boolean {
    return this.#streamCheck !== undefined || performance.now() - this.#fullAtMs < connectTimeoutMs;
  }

  get connections(): Iterable<EndpointConnection> {
    return this.#all;
  }

  get isUnused(): boolean {
    return this.#all.size === 0 && this.#waiting.size === 0 && this.#shared.size === 0;
  }

  take(
    waiter: ConnectionWaiter<EndpointConnection>,
    limits: AttemptLimits,
  ): EndpointConnection | undefined {
    for (
      let connection = this.#idle.pop();
      connection !== undefined;
      connection = this.#idle.pop()
    ) {
      if (!this.#mayBeClosing(connection, waiter)) {
        if (connection.isReusable) return connection;
      } else if (this.#idle.length > 0 || !this.#idleLimit.learns) connection.destroy();
      else {
        // The oldest connection stays open, and shows for how long the server keeps one.
        this.#idle.push(connection);
        break;
      }
    }
    this.#limits = limits;
    this.#waiting.add(waiter);
    this.#connect();
    return undefined;
  }

  #mayBeClosing(
    { idleSinceMs }: EndpointConnection,
    waiter: ConnectionWaiter<EndpointConnection>,
  ): boolean {
    if (idleSinceMs === undefined || waiter.isUnrepeatable !== true) return false;
    return !this.#idleLimit.allows(performance.now() - idleSinceMs);
  }

  forget(waiter: ConnectionWaiter<EndpointConnection>): void {
    this.#waiting.delete(waiter);
    this.#dropUnwantedDials();
  }

  /** Closes the oldest pending connections beyond the number of waiting requests, because they are the likeliest to hang. */
  #dropUnwantedDials(): void {
    if (!this.#limits?.dropsUnwantedDials || this.#connecting <= this.#waiting.size) return;
    const pending = [...this.#all].filter((one) => !one.isConnected && !this.#dropped.has(one));
    for (const connection of pending.slice(0, Math.max(0, pending.length - this.#waiting.size))) {
      this.#dropped.add(connection);
      connection.destroy();
    }
  }

  release(connection: EndpointConnection, keepAliveSeconds?: number): void {
    connection.user = undefined;
    // The connection may have been paused for a slow client.
    connection.resume();
    connection.answeredCount++;
    connection.streamSinceMs = undefined;
    connection.idleSweeps = 0;
    connection.idleSinceMs = keepAliveSeconds === undefined ? performance.now() : undefined;
    const usualSweeps = this.target.isExternal ? EXTERNAL_IDLE_SECONDS : MAX_IDLE_SWEEPS;
    connection.maxIdleSweeps =
      Math.min(keepAliveSeconds ?? usualSweeps + 1, MAX_KEEP_ALIVE_SECONDS) - 1;
    const isKept =
      connection.isReusable && connection.maxIdleSweeps > 0 && this.#distrustSweeps === 0;
    const isLongLived = this.#longLived.size > 0 && this.#longLived.has(connection);
    const mustYield = this.#permits.mustYield(this.#waiting.size > 0);
    if (isKept && !isLongLived && !mustYield) this.#offer(connection);
    else connection.destroy();
  }

  retire(): void {
    this.#isRetired = true;
    for (const connection of this.#idle.splice(0)) connection.destroy();
  }

  permitted(): void {
    this.#connect();
  }

  reclaim(): void {
    if (!this.#permits.mustYield(false)) return;
    for (const connection of this.#idle.splice(0)) connection.destroy();
  }

  sweep(): void {
    if (this.#isRetired) this.#waiting.reconsiderAll();
    this.#dropUnwantedDials();
    if (this.#distrustSweeps > 0) this.#distrustSweeps--;
    // Requests of another process may be waiting for the permits that long-lived streams hold.
    if (this.#permits.mustYield(false)) this.#exemptStreams();
    for (const shared of this.#shared.values()) shared.closeIfUnused();
    for (const connection of this.#idle.splice(0)) {
      this.#idleLimit.survived(connection.idleSweeps);
      connection.idleSweeps++;
      if (connection.idleSweeps >= connection.maxIdleSweeps) connection.destroy();
      else this.#idle.push(connection);
    }
  }

  destroy(): void {
    clearTimeout(this.#streamCheck);
    for (const connection of [...this.#all, ...this.#shared.keys()]) connection.destroy();
  }

  connected(connection: EndpointConnection): void {
    this.#connecting--;
    this.openedCount++;
    connection.maxIdleSweeps = MAX_IDLE_SWEEPS;
    connection.idleSinceMs = performance.now();
    const { socket } = connection;
    const isTls = "alpnProtocol" in socket;
    if (isTls) this.#mayShare = socket.alpnProtocol === MUX_PROTOCOL;
    if (isTls && this.#mayShare) {
      this.#all.delete(connection);
      connection.releasePermit?.();
      this.#shared.set(connection, new MuxClient(connection, this.#pace));
    } else this.#offer(connection);
    this.#connect();
  }

  upgraded(connection: EndpointConnection): void {
    this.#exempt(connection);
    this.#connect();
  }

  closed(connection: EndpointConnection, error: Error | undefined): void {
    this.#all.delete(connection);
    if (this.#longLived.delete(connection) || this.#shared.delete(connection)) return;
    const index = this.#idle.indexOf(connection);
    if (index >= 0) this.#idle.splice(index, 1);
    // Some servers close the connection after every response without saying so. Reuse would fail the next request.
    const { isEnded, answeredCount, idleSweeps, idleSinceMs } = connection;
    if (isEnded && answeredCount === 1 && idleSweeps === 0) this.#distrustSweeps = DISTRUST_SWEEPS;
    if (isEnded && index >= 0 && idleSinceMs !== undefined)
      this.#idleLimit.closedAfter(performance.now() - idleSinceMs);
    if (!connection.isConnected) this.#connectFailed(connection, error);
    this.#connect();
  }

  #connectFailed(connection: EndpointConnection, error: Error | undefined): void {
    this.#connecting--;
    // The endpoint is only busy, so waiting requests may still get an open connection before they time out.
    if (connection.timedOutWhileBusy || this.#dropped.has(connection)) return;
    // Fail only one waiter, because each waiter has its own pending connection. If this connection was to be
    // multiplexed, it would have served all waiters, so fail them all.
    const isForAll = this.#mayShare && "encrypted" in connection.socket;
    const failed = isForAll ? this.#waiting.takeAll() : [this.#waiting.takeNext()];
    const why = error ?? new Error("the connection was closed before it was open");
    for (const waiter of failed) waiter?.connectFailed(why);
  }

  /** Opens connections while there are more waiting requests than pending connections. */
  #connect(): void {
    const limits = this.#limits;
    while (limits !== undefined && this.#connecting < this.#waiting.size) {
      const shared = [...this.#shared.values()].find(({ hasRoom }) => hasRoom);
      if (this.#connecting >= this.#maxConnecting(shared !== undefined)) return;
      const hasRoom = this.#all.size - this.#longLived.size < limits.maxConnectionsPerEndpoint;
      const releasePermit = hasRoom ? this.#permits.take(limits) : undefined;
      if (releasePermit === undefined) {
        // A connection that is idle while requests wait is too old for them.
        this.#idle.pop()?.destroy();
        this.#fullAtMs = performance.now();
        this.#streamCheck ??= setTimeout(() => this.#exemptStreams(), STREAM_CHECK_MS).unref();
        return;
      }
      this.#connecting++;
      const timeoutMs = limits.handshakeTimeoutMs ?? limits.connectTimeoutMs;
      const way = { tls: this.#tls, stream: shared?.open() };
      const connection = new EndpointConnection(this.target, timeoutMs, this, way);
      connection.releasePermit = releasePermit;
      this.#all.add(connection);
    }
  }

  #maxConnecting(opensStream: boolean): number {
    if (opensStream) return this.#pace.maxOpening(this.#all.size);
    if (this.target.tls === undefined) return Number.POSITIVE_INFINITY;
    return this.#mayShare ? 1 : MAX_HANDSHAKES;
  }

  /** Exempts long-lived streams from the connection limit, so that they cannot starve short requests. */
  #exemptStreams(): void {
    clearTimeout(this.#streamCheck);
    this.#streamCheck = undefined;
    const nowMs = performance.now();
    for (const connection of this.#all)
      if (nowMs >= (connection.streamSinceMs ?? Number.POSITIVE_INFINITY)) this.#exempt(connection);
    this.#connect();
  }

  #exempt(connection: EndpointConnection): void {
    this.#longLived.add(connection);
    connection.releasePermit?.();
  }

  #offer(connection: EndpointConnection): void {
    const waiter = this.#waiting.takeNext();
    if (waiter !== undefined) waiter.connected(connection);
    else if (this.#isRetired || this.#permits.mustYield(false)) connection.destroy();
    else this.#idle.push(connection);
  }
}
