import type { Socket } from "node:net";
import type { buildConnector as Connector, Pool } from "undici";
import { TlsDialer } from "../../../../identity/tls/endpoint-tls.ts";
import { IdleLimit } from "../../../../proxy/core/idle-limit.ts";
import type { AttemptLimits } from "../../../../proxy/exchange.ts";
import { isSameConnectionTarget } from "../../../../routing/core/same-place.ts";
import {
  type AttemptTarget,
  EXTERNAL_IDLE_SECONDS,
} from "../../../../shared/core/attempt-target.ts";
import { joinHostPort } from "../../../../shared/core/host-port.ts";
import { timePerAddress } from "../../../../shared/listener/dial.ts";
import { hasHostAddressChanged, lookupHost } from "../../../../shared/network/host-lookup.ts";
import { upgradeSocketToTls } from "../tls-upgrade.ts";
import { IdleAwareClient } from "./idle-client.ts";
import { PoolSockets } from "./pool-sockets.ts";
import { buildConnector, UndiciPool } from "./undici-parts.ts";

/**
 * How long an idle connection to an endpoint is kept. Node servers close theirs after 5 s, and a request
 * must not be sent on a connection that is about to close.
 */
const KEEP_ALIVE_MS = 4_000;

/** Limits the time that an endpoint's Keep-Alive header can set. */
const MAX_KEEP_ALIVE_MS = 60_000;

/** Equal to the header limit towards clients, so that any accepted response can be forwarded. */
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
  // The buffer limit for an unread response. This size allows 50 MB/s at a round trip of 20 ms.
  initialWindowSize: 1024 * 1024,
  // Node replenishes this window even if the application does not read, so a large value costs no memory.
  connectionWindowSize: 16 * 1024 * 1024,
  // gRPC servers close a connection that sends pings without data.
  pingInterval: 0,
};

/** Appended to an endpoint's key for its HTTP/2 pool. Upgrades to that endpoint use a separate HTTP/1.1 pool. */
const HTTP2_SUFFIX = "\nhttp2";

/** Dispatches a request on `pool`, unless the request has ended. Returns false if the pool is then full. */
type Send = (pool: Pool) => boolean;

interface PoolEntry {
  readonly pool: Pool;
  /** The address that the pool connects to. The endpoint's process may later move to another address. */
  readonly target: AttemptTarget;
  /** The limits of the latest request. The connect timeout varies with the service's other endpoints. */
  limits: AttemptLimits;
  usedSinceSweep: boolean;
  /** The number of server-sent event streams started in this pool. */
  streamCount: number;
  /** The limit with which the pool was created. */
  readonly maxConnections: number;
  isFull: boolean;
  /** Queued requests. Unlike those in undici's queue, they can be moved to a replacement pool. */
  readonly waiting: Send[];
}

/** One pool per endpoint process and HTTP version. */
export class UpstreamPools {
  readonly #entries = new Map<string, PoolEntry>();
  readonly #closing = new Set<Pool>();
  readonly #sockets = new PoolSockets<Pool>();
  readonly #sweeper: NodeJS.Timeout;
  /** The timer that rechecks host name addresses. It starts with the first pool for a host name. */
  #nameCheck: NodeJS.Timeout | undefined;

  readonly #dialer: TlsDialer;

  constructor(dialer = new TlsDialer()) {
    this.#dialer = dialer;
    this.#sweeper = setInterval(() => this.#sweep(), SWEEP_INTERVAL_MS);
    this.#sweeper.unref();
  }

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

  /** Returns the endpoint's pool, or creates it. A pool's connection limit is fixed at creation. */
  #entryFor(target: AttemptTarget, limits: AttemptLimits, isHttp2: boolean): PoolEntry {
    const key = isHttp2 ? target.key + HTTP2_SUFFIX : target.key;
    const entry = this.#entries.get(key);
    if (entry !== undefined && isSameConnectionTarget(entry.target, target)) {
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
        upgradeSocketToTls(
          socket,
          this.#dialer,
          { tls, address, replace },
          isHttp2 ? "h2" : "http/1.1",
        ).then(opened, (error: Error) => done(error, null));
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
    // A failed connect frees a slot without emitting `drain`.
    pool.on("connectionError", () => sendWaiting(created));
    this.#entries.set(key, created);
    return created;
  }

  /**
   * Call when an endpoint is removed or draining. Closes idle connections immediately, and busy connections after their
   * request. A later request to the endpoint reconnects.
   */
  retire(key: string): void {
    this.#retire(key);
    this.#retire(key + HTTP2_SUFFIX);
  }

  /**
   * Counts a server-sent event stream. Replaces the pool once such streams reach half of its connection limit, because
   * undici cannot exempt them from the limit.
   */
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

  /**
   * Destroys an endpoint's upgraded sockets when the endpoint's requests have ended, and all remaining sockets after
   * `graceMs`.
   */
  cut(key: string, why: string, graceMs: number): void {
    this.retire(key);
    for (const [pool, sockets] of this.#sockets.of(key)) {
      // The application may have no error listener on an upgraded socket.
      const breakOff = () => {
        for (const socket of sockets) socket.on("error", () => undefined).destroy(new Error(why));
      };
      setTimeout(breakOff, graceMs).unref();
      // Once the pool has closed, no requests remain, so all sockets that are still open are upgraded sockets.
      pool.close(breakOff);
    }
  }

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
      if (sockets !== undefined && hasHostAddressChanged(value, sockets)) this.#retire(key);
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

/** undici also returns false for a rejected request, without a later `drain` event. So check the pool's size too. */
function sendNow(entry: PoolEntry, send: Send): void {
  entry.isFull = !send(entry.pool) && entry.pool.stats.size >= entry.maxConnections;
}

/** Passes queued requests to undici. A closing pool still serves them, and a destroyed pool fails them. */
function handOver({ waiting, pool }: PoolEntry): void {
  for (const send of waiting.splice(0)) send(pool);
}

function newPool(
  target: AttemptTarget,
  { maxConnectionsPerEndpoint }: AttemptLimits,
  isHttp2: boolean,
  limitsNow: () => AttemptLimits,
  connected: (socket: Socket, done: Connector.Callback) => void,
): Pool {
  const { address } = target;
  return new UndiciPool(originOf(target), {
    connections: maxConnectionsPerEndpoint,
    connect(options, callback) {
      const { connectTimeoutMs, handshakeTimeoutMs: timeout = connectTimeoutMs } = limitsNow();
      const where =
        address.kind === "unix" ? { socketPath: address.value } : timePerAddress(timeout);
      const settings = { timeout, keepAlive: true, lookup: lookupHost, useH2c: isHttp2, ...where };
      const connect = buildConnector(settings);
      // `connected` adds any TLS.
      connect({ ...options, protocol: "http:", port: String(target.port) }, (...result) => {
        if (result[0] === null) connected(result[1], callback);
        else callback(...result);
      });
    },
    pipelining: 1,
    keepAliveTimeout: target.isExternal ? EXTERNAL_IDLE_SECONDS * 1_000 : KEEP_ALIVE_MS,
    keepAliveMaxTimeout: MAX_KEEP_ALIVE_MS,
    maxHeaderSize: MAX_RESPONSE_HEADER_BYTES,
    // Disabled, because `DispatchExchange` has its own header timeout, which includes connecting and queueing.
    headersTimeout: 0,
    ...(isHttp2 ? HTTP2 : http1Options(target)),
  });
}

function http1Options({ tls }: AttemptTarget): Pool.Options {
  // An agent announces its timeout, which undici observes.
  if (tls?.kind === "mesh") return { allowH2: false };
  const limit = new IdleLimit(tls !== undefined);
  return {
    allowH2: false,
    factory: (origin, options) => new IdleAwareClient(origin, options, limit),
  };
}

function originOf({ address, port, tls }: AttemptTarget): string {
  const scheme = tls?.kind === "backend" ? "https" : "http";
  if (address.kind === "unix") return `${scheme}://localhost`;
  return `${scheme}://${joinHostPort(address.value, port)}`;
}
