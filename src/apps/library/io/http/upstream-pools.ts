import type { Socket } from "node:net";
import { buildConnector, Pool } from "undici";
import { joinHostPort } from "../../../../core/model/host-port.ts";
import { isSamePlace } from "../../../../core/routing/same-place.ts";
import { hasMoved, lookupHost } from "../../../../io/host-lookup.ts";
import { TlsDialer } from "../../../../io/identity/endpoint-tls.ts";
import type { AttemptLimits, AttemptTarget } from "../../../../ports/exchange.ts";
import { secured } from "../secured.ts";
import { PoolSockets } from "./pool-sockets.ts";

/**
 * How long an idle connection to an endpoint is kept. Node servers close theirs after 5 s, and a request
 * must not be sent on a connection that is about to close.
 */
const KEEP_ALIVE_MS = 4_000;

/** Limits the time that an endpoint's Keep-Alive header can set. */
const MAX_KEEP_ALIVE_MS = 60_000;

/** The same limit as towards clients, so that a response that arrives can be passed on. */
const MAX_RESPONSE_HEADER_BYTES = 32 * 1024;

/** A pool is closed after one to two intervals without use, because endpoints may vanish without notice. */
const SWEEP_INTERVAL_MS = 60_000;

/** How often connections are compared with the addresses of their host name. */
const NAME_CHECK_MS = 1_000;

const HTTP2: Pool.Options & { readonly useH2c: true } = {
  allowH2: true,
  useH2c: true,
  // After a GOAWAY, undici reconnects only while fewer requests than this remain on the old connection.
  pipelining: 100,
  // What a response that is not read may hold. It allows 50 MB/s at a round trip of 20 ms.
  initialWindowSize: 1024 * 1024,
  // Node renews this one whether or not the program reads, so it holds no memory.
  connectionWindowSize: 16 * 1024 * 1024,
  // gRPC servers close a connection that sends pings without data.
  pingInterval: 0,
};

/** Appended to an endpoint's key for its HTTP/2 pool. Upgrades to the same endpoint need one for HTTP/1.1. */
const HTTP2_SUFFIX = "\nhttp2";

/** Dispatches a request, unless it has ended. Returns false if the pool is full afterwards. */
type Send = (pool: Pool) => boolean;

interface PoolEntry {
  readonly pool: Pool;
  /** Where the connections lead; the same process may move to another address. */
  readonly target: AttemptTarget;
  /** Of the latest request: how long connecting may take depends on the other endpoints. */
  limits: AttemptLimits;
  usedSinceSweep: boolean;
  /** The event streams that have begun in this pool. */
  streamCount: number;
  /** The limit with which the pool was created. */
  readonly maxConnections: number;
  isFull: boolean;
  /** Requests wait here and not in undici's queue, from which they could not move to a successor of the pool. */
  readonly waiting: Send[];
}

/** Connection pools, one for each process of an endpoint and version of HTTP. */
export class UpstreamPools {
  readonly #entries = new Map<string, PoolEntry>();
  readonly #closing = new Set<Pool>();
  readonly #sockets = new PoolSockets<Pool>();
  readonly #sweeper: NodeJS.Timeout;
  /** Runs once an endpoint has a host name. */
  #nameCheck: NodeJS.Timeout | undefined;

  readonly #dialer: TlsDialer;

  constructor(dialer = new TlsDialer()) {
    this.#dialer = dialer;
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_INTERVAL_MS);
    this.#sweeper.unref();
  }

  /** Number of pools. */
  get size(): number {
    return this.#entries.size;
  }

  /** Calls `send` when the endpoint's pool has room. */
  send(target: AttemptTarget, limits: AttemptLimits, isHttp2: boolean, send: Send): void {
    const entry = this.#entryFor(target, limits, isHttp2);
    if (entry.isFull) entry.waiting.push(send);
    else if (isHttp2) send(entry.pool);
    else sendNow(entry, send);
  }

  /** Finds or creates a pool. The number of its connections is limited when it is created. */
  #entryFor(target: AttemptTarget, limits: AttemptLimits, isHttp2: boolean): PoolEntry {
    const key = isHttp2 ? target.key + HTTP2_SUFFIX : target.key;
    const entry = this.#entries.get(key);
    if (entry !== undefined && isSamePlace(entry.target, target)) {
      entry.usedSinceSweep = true;
      entry.limits = limits;
      return entry;
    }
    this.#retire(key);
    const pool: Pool = newPool(
      target,
      limits,
      isHttp2,
      () => this.#entries.get(key)?.limits ?? limits,
      (socket, done) => {
        const opened = (open: Socket): void => {
          this.#sockets.add(target.key, pool, open);
          done(null, open);
        };
        const { tls, address } = target;
        if (tls === undefined) return opened(socket);
        const replace = () => void (this.#entries.get(key)?.pool === pool && this.#retire(key));
        secured(socket, this.#dialer, { tls, address, replace }, isHttp2 ? "h2" : "http/1.1").then(
          opened,
          (error: Error) => done(error, null),
        );
      },
    );
    if (target.address.kind === "hostname") {
      this.#nameCheck ??= setInterval(() => this.#followNames(), NAME_CHECK_MS).unref();
    }
    const unused = { streamCount: 0, isFull: false, waiting: [] };
    const maxConnections = limits.maxConnectionsPerEndpoint;
    const created: PoolEntry = {
      pool,
      target,
      limits,
      maxConnections,
      usedSinceSweep: true,
      ...unused,
    };
    pool.on("drain", () => sendWaiting(created));
    // A failed connect frees its place without that event.
    pool.on("connectionError", () => sendWaiting(created));
    this.#entries.set(key, created);
    return created;
  }

  /**
   * Call when an endpoint left or drains. Closes idle connections now and busy ones after their request. A
   * later request to it would connect again.
   */
  retire(key: string): void {
    this.#retire(key);
    this.#retire(key + HTTP2_SUFFIX);
  }

  /** undici cannot exempt a connection from a pool's limit, so a new pool takes over before event streams can fill this one. */
  streamBegan(key: string): void {
    const entry = this.#entries.get(key);
    if (!entry || ++entry.streamCount < entry.limits.maxConnectionsPerEndpoint / 2) return;
    const waiting = entry.waiting.splice(0);
    this.#retire(key);
    for (const send of waiting) this.send(entry.target, entry.limits, false, send);
  }

  #retire(key: string): void {
    const entry = this.#entries.get(key);
    if (entry === undefined) return;
    this.#entries.delete(key);
    handOver(entry);
    this.#close(entry.pool);
  }

  /** Breaks off the upgraded connections of an endpoint when its requests have ended, and all others after `graceMs`. */
  cut(key: string, why: string, graceMs: number): void {
    this.retire(key);
    for (const [pool, sockets] of this.#sockets.of(key)) {
      // The program may not listen for errors on a socket that it took over.
      const breakOff = () => {
        for (const socket of sockets) socket.on("error", () => undefined).destroy(new Error(why));
      };
      setTimeout(breakOff, graceMs).unref();
      // A pool that is closed has no requests left, so its open sockets are the upgraded ones.
      pool.close(breakOff);
    }
  }

  /** Closes all connections at once. */
  async destroy(): Promise<void> {
    clearInterval(this.#sweeper);
    clearInterval(this.#nameCheck);
    for (const entry of this.#entries.values()) handOver(entry);
    const pools = [...this.#closing, ...[...this.#entries.values()].map(({ pool }) => pool)];
    this.#entries.clear();
    await Promise.all(pools.map((pool) => pool.destroy()));
  }

  #close(pool: Pool): void {
    this.#closing.add(pool);
    pool.close(() => this.#closing.delete(pool));
  }

  #followNames(): void {
    for (const [key, { target, pool }] of this.#entries) {
      const { kind, value } = target.address;
      if (kind !== "hostname") continue;
      const sockets = this.#sockets.of(target.key).get(pool);
      if (sockets !== undefined && hasMoved(value, sockets)) this.#retire(key);
    }
  }

  #sweep(): void {
    for (const [key, entry] of this.#entries) {
      if (entry.usedSinceSweep || entry.pool.stats.size > 0) entry.usedSinceSweep = false;
      else this.#retire(key);
    }
  }
}

function sendWaiting(entry: PoolEntry): void {
  entry.isFull = false;
  while (!entry.isFull) {
    const send = entry.waiting.shift();
    if (send === undefined) return;
    sendNow(entry, send);
  }
}

/** undici also returns false for a request that it rejects, and then emits no `drain`. */
function sendNow(entry: PoolEntry, send: Send): void {
  entry.isFull = !send(entry.pool) && entry.pool.stats.size >= entry.maxConnections;
}

/** A closing pool still serves its own queue, and a destroyed one fails it. */
function handOver({ waiting, pool }: PoolEntry): void {
  for (const send of waiting.splice(0)) send(pool);
}

function newPool(
  target: AttemptTarget,
  { maxConnectionsPerEndpoint }: AttemptLimits,
  isHttp2: boolean,
  limitsNow: () => AttemptLimits,
  connected: (socket: Socket, done: buildConnector.Callback) => void,
): Pool {
  const { address } = target;
  return new Pool(originOf(target), {
    connections: maxConnectionsPerEndpoint,
    connect(options, callback) {
      const { connectTimeoutMs, handshakeTimeoutMs: timeout = connectTimeoutMs } = limitsNow();
      const where = address.kind === "unix" ? { socketPath: address.value } : {};
      const settings = { timeout, keepAlive: true, lookup: lookupHost, useH2c: isHttp2, ...where };
      const connect = buildConnector(settings);
      connect(options, (...result) => {
        if (result[0] === null) connected(result[1], callback);
        else callback(...result);
      });
    },
    pipelining: 1,
    keepAliveTimeout: KEEP_ALIVE_MS,
    keepAliveMaxTimeout: MAX_KEEP_ALIVE_MS,
    maxHeaderSize: MAX_RESPONSE_HEADER_BYTES,
    // The exchange has its own limit until the response's head, which includes connecting and queueing.
    headersTimeout: 0,
    ...(isHttp2 ? HTTP2 : { allowH2: false }),
  });
}

function originOf({ address, port }: AttemptTarget): string {
  if (address.kind === "unix") return "http://localhost";
  return `http://${joinHostPort(address.value, port)}`;
}
