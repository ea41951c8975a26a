import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { type ConnectionOwner, EndpointConnection } from "../connections/endpoint-connection.ts";
import type { PoolTlsSupport } from "../connections/endpoint-socket.ts";
import { PoolPermits } from "../connections/pool-permits.ts";
import type { ConnectionPool } from "../connections/pools-by-process.ts";
import { ConcurrencyLimit } from "../core/concurrency-limit.ts";
import { PoolWaitQueue, type QueuedRequest } from "../core/pool-waiters.ts";
import type { AttemptLimits } from "../exchange.ts";
import type { ConnectionPermits, PermitHolder } from "../relay/connection-permits.ts";
import { type Http2ConnectionOwner, Http2EndpointConnection } from "./endpoint-connection.ts";

export interface StreamWaiter extends QueuedRequest {
  connected(connection: Http2EndpointConnection): void;
  connectFailed(error: Error): void;
  /** Fails a request that has waited too long, because the endpoint is overloaded. */
  foundNoRoom(): void;
}

/** Idle connections close after this many one-second sweeps, before most servers close them (nginx: 75 s). */
const MAX_IDLE_SWEEPS = 60;

/** HTTP/2 connections to one process of an endpoint. Another one is opened when the others are full. */
export class Http2Pool
  implements ConnectionPool, PermitHolder, ConnectionOwner, Http2ConnectionOwner
{
  readonly target: AttemptTarget;
  readCount = 0;
  openedCount = 0;
  readonly #all = new Set<EndpointConnection>();
  readonly #open = new Map<EndpointConnection, Http2EndpointConnection>();
  readonly #waiting = new PoolWaitQueue<StreamWaiter>(() => performance.now());
  readonly #limit = new ConcurrencyLimit();
  #isRetired = false;
  /** The limits of the latest request. They are updated per request, because the service's settings may change. */
  #limits: AttemptLimits | undefined;

  readonly #tls: PoolTlsSupport | undefined;
  readonly #permits: PoolPermits;

  constructor(target: AttemptTarget, tls?: PoolTlsSupport, permits?: ConnectionPermits) {
    this.#permits = new PoolPermits(permits, `http2 ${target.key} ${target.port}`, this);
    this.#tls = tls;
    this.target = target;
  }

  get connections(): Iterable<EndpointConnection> {
    return this.#all;
  }

  get isUnused(): boolean {
    return this.#all.size === 0 && this.#waiting.size === 0;
  }

  /** The reason why the pool allows fewer streams than configured, if it does. */
  get whyLimited(): string | undefined {
    return this.#limit.isActive ? "its agent is overloaded" : undefined;
  }

  get isConnected(): boolean {
    return this.#open.size > 0;
  }

  get canGrow(): boolean {
    return this.#limits === undefined || this.#open.size < this.#limits.maxConnectionsPerEndpoint;
  }

  isFull({ maxConnectionsPerEndpoint }: AttemptLimits): boolean {
    const isLimited =
      this.#limit.isActive || (this.#permits.isLacking && this.#all.size === this.#open.size);
    return isLimited || this.#open.size >= maxConnectionsPerEndpoint;
  }

  /** @returns a connection with room, or `undefined` if `waiter` will be called later with a connection or an error. */
  take(waiter: StreamWaiter, limits: AttemptLimits): Http2EndpointConnection | undefined {
    if (this.#waiting.size === 0 && this.#allowsStream()) {
      for (const connection of this.#open.values()) if (connection.hasRoom) return connection;
    }
    this.#limits = limits;
    this.#waiting.add(waiter);
    this.#connect();
    return undefined;
  }

  forget(waiter: StreamWaiter): void {
    this.#waiting.delete(waiter);
  }

  /** Lowers the concurrency limit. Call it when a stream fails because the endpoint's agent is overloaded. */
  lowerStreamLimit(): void {
    this.#limit.requestShed(this.#streamCount());
  }

  sweep(): void {
    if (this.#isRetired) this.#waiting.reconsiderAll();
    const wasLimited = this.#limit.isActive;
    this.#limit.secondPassed();
    for (const connection of this.#open.values()) {
      if (wasLimited) this.#fill(connection);
      connection.secondPassed();
      if (connection.streams.size > 0) continue;
      connection.idleSweeps++;
      if (connection.idleSweeps >= MAX_IDLE_SWEEPS) connection.leave();
    }
    if (wasLimited) this.#connect();
    this.reclaim();
  }

  permitted(): void {
    this.#connect();
  }

  reclaim(): void {
    if (!this.#permits.mustYield(false)) return;
    for (const [{ releasePermit }, open] of this.#open)
      if (releasePermit !== undefined && open.streams.size === 0) open.leave();
  }

  retire(): void {
    this.#isRetired = true;
    for (const connection of this.#open.values()) connection.leave();
  }

  destroy(): void {
    for (const connection of this.#all) connection.destroy();
  }

  connected(connection: EndpointConnection): void {
    // Waits for the endpoint's settings, as gRPC clients do: streams above its limit would be refused.
    new Http2EndpointConnection(connection, this.#limits?.connectTimeoutMs ?? 0, this);
  }

  ready(open: Http2EndpointConnection): void {
    this.openedCount++;
    this.#open.set(open.connection, open);
    this.changed(open);
    if (this.#isRetired) open.leave();
  }

  closed(connection: EndpointConnection, error: Error | undefined): void {
    this.#all.delete(connection);
    if (!this.#open.delete(connection) && !connection.timedOutWhileBusy) {
      // The pool opens one connection at a time, so its failure fails all waiting requests.
      const waiting = this.#waiting.takeAll();
      const why = error ?? new Error("the connection was closed before it was open");
      for (const waiter of waiting) waiter.connectFailed(why);
    }
    this.#connect();
  }

  changed(connection: Http2EndpointConnection): void {
    // The pool is idle, so lift the overload limit before it can throttle a later burst.
    if (this.#limit.isActive && this.#waiting.size + this.#streamCount() === 0) this.#limit.end();
    this.#fill(connection);
    if (this.#limit.isActive) {
      // The overload limit may have left other connections with free streams. Use those before opening a new one.
      for (const other of this.#open.values()) this.#fill(other);
      for (const waiter of this.#waiting.takeLate()) waiter.foundNoRoom();
    }
    this.#connect();
  }

  #fill(connection: Http2EndpointConnection): void {
    while (this.#waiting.size > 0 && connection.hasRoom && this.#allowsStream())
      this.#waiting.takeNext()?.connected(connection);
  }

  #allowsStream(): boolean {
    return !this.#limit.isActive || this.#limit.allows(this.#streamCount());
  }

  #streamCount(): number {
    let count = 0;
    for (const { streams } of this.#open.values()) count += streams.size;
    return count;
  }

  /** Opens one connection at a time, because most waiting streams will fit on it. */
  #connect(): void {
    const limits = this.#limits;
    const isConnecting = this.#all.size > this.#open.size;
    if (limits === undefined || this.#waiting.size === 0 || isConnecting) return;
    if (this.#all.size >= limits.maxConnectionsPerEndpoint) return;
    if (!this.#allowsStream()) return;
    for (const { isShut } of this.#open.values()) if (isShut) return;
    // Each process gets one connection without a permit: other processes' streams may hold all permits for hours.
    const needsPermit = [...this.#all].some((one) => one.releasePermit === undefined);
    const releasePermit = needsPermit ? this.#permits.take(limits, 1) : undefined;
    if (needsPermit && releasePermit === undefined) return;
    const timeoutMs = limits.handshakeTimeoutMs ?? limits.connectTimeoutMs;
    const connection = new EndpointConnection(this.target, timeoutMs, this, { tls: this.#tls });
    connection.releasePermit = releasePermit;
    this.#all.add(connection);
  }
}
