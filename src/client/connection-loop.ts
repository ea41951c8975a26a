import { Backoff } from "../shared/core/backoff.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import { startPeerTimeout } from "../shared/core/peer-timeout.ts";
import type { Random } from "../shared/core/random.ts";
import type { Destination, ReplicaAddress } from "../shared/grpc/client/destination.ts";
import type { StreamEnd } from "../shared/grpc/stream-end.ts";
import type { Log } from "../shared/log/log.ts";
import type { NameResolver } from "../shared/network/name-resolver.ts";
import type { Clock } from "../shared/timing/clock.ts";
import type { StreamDependencies } from "./client-dependencies.ts";
import { formatDestination, hostToResolve, type ReplicaList } from "./replica-list.ts";

/** The connect timeout, for frozen servers that accept connections but never respond. */
export const STREAM_OPEN_TIMEOUT_MS = 5_000;

/** A connection that lasted this long resets the backoff. */
export const BACKOFF_RESET_AFTER_MS = 60_000;

/** Delay after a failure that retries cannot fix, such as a wrong token or address. */
export const REFUSED_RETRY_MS = 60_000;

/** The jitter for reconnects after a server drain, which disconnects all of the server's agents at once. */
export const RECONNECT_JITTER_MS = 500;

/** The minimum time between warnings, so that an outage of hours does not fill a disk with logs. */
const WARN_EVERY_MS = 60_000;

const UNAUTHENTICATED = 16;

/** INVALID_ARGUMENT, NOT_FOUND, PERMISSION_DENIED, UNAUTHENTICATED: only an operator can fix these. */
const REFUSALS: ReadonlySet<number> = new Set([3, 5, 7, UNAUTHENTICATED]);

const PASSED_OVER =
  "the control plane has more replicas, which do not get this agent's token because nothing proves their identity: " +
  "add those that are missing to the setting controlPlane, or use TLS with a CA of your own";

export interface ConnectionEvents {
  /**
   * Called when the server accepts the stream and lists all replicas. The server then sends a message at least every
   * `lifeEveryMs`.
   */
  welcomed(replicaId: string, lifeEveryMs: number, replicas: readonly ReplicaAddress[]): void;
  /** Called for every message from the server. */
  alive(): void;
  /** Called when the server asks the client to reconnect elsewhere. @param moveTo the id of the replica to try first */
  drained(
    retryAfterMs: number,
    reason: string,
    replicas: readonly ReplicaAddress[],
    moveTo?: string,
  ): void;
  ended(end: StreamEnd): void;
}

/** Shared by all connection loops of a program. */
export interface ConnectionDependencies {
  /** All connection loops share this list, so that each avoids the replicas that have failed for another. */
  readonly replicas: ReplicaList;
  /** If omitted, `open` receives host names and resolves them itself. */
  readonly resolver?: NameResolver | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly onRenewal?: StreamDependencies["onRenewal"];
  /** Limits every wait before a reconnect, for clients that are too few to overload a server. Default: no limit. */
  readonly maxRetryMs?: number;
  /** The time for connecting and for the server's first message. Default: `STREAM_OPEN_TIMEOUT_MS`. */
  readonly openTimeoutMs?: number;
}

export interface ConnectionLoopOptions extends ConnectionDependencies {
  /** The connection's purpose as shown in logs, for example `watch`. */
  readonly purpose: string;
  /** The connection counts as dead after this many intervals of `lifeEveryMs` without a message. */
  readonly silenceFactor: number;
  readonly open: (destination: Destination, events: ConnectionEvents) => { close(): void };
  /** Called when the connection is lost, before the next attempt. */
  readonly lost: () => void;
  /** Called after each successful connect and each failure. */
  readonly onNews?: ((news: ConnectionChange) => void) | undefined;
}

export interface ConnectionState {
  readonly isConnected: boolean;
  /** The replica's address, as configured or as listed by a server. */
  readonly address: string;
  readonly replicaId: string;
  /** The last failure's message; `""` when there was none since the last successful connect. */
  readonly problem: string;
  /** Whether all replicas refuse this client, so that retries will not help, for example because the token is wrong. */
  readonly isRefused: boolean;
}

/** An event for a connection that was opened, was lost, or could not be opened. */
export interface ConnectionChange extends ConnectionState {
  /** `ErrorInfo.reason` of the failure, or `""` if it has none. */
  readonly reason: string;
  /** The failure as an error for CLI commands to report; `undefined` after a successful connect. */
  readonly error?: MeshError;
  /** Whether every known replica has failed since the last successful connection. */
  readonly isRoundOver?: boolean;
}

/**
 * Keeps one connection to the control plane open: a watchdog ends attempts that get no answer, silence ends a
 * connection, and each failure is followed by a wait with full jitter and an attempt at another replica.
 *
 *   idle -> connecting -welcomed-> connected
 *             |  5 s, end            |  silence, end, drain
 *             v                      v
 *           waiting <----------------+   then connecting, to the next replica
 */
export class ConnectionLoop {
  readonly #options: ConnectionLoopOptions;
  #destination: Destination;
  readonly #backoff: Backoff;
  /** The numbers of consecutive connection attempts that were refused, and that failed for any reason. */
  #refusedInARow = 0;
  #failedInARow = 0;
  #attempt = 0;
  #connection: { close(): void } | undefined;
  #welcomedAtMs: number | undefined;
  #lifeTimeoutMs = 0;
  #cancelTimer: () => void = () => undefined;
  #replicaId = "";
  #problem = "";
  #warnedAtMs = Number.NEGATIVE_INFINITY;
  /** The id of the replica to prefer in the next attempt only; `""` for no preference. */
  #moveTo = "";
  #isStopped = false;
  #unsubscribe: (() => void) | undefined;

  constructor(options: ConnectionLoopOptions) {
    this.#options = options;
    this.#backoff = new Backoff(options.random);
    this.#destination = options.replicas.next();
  }

  get state(): ConnectionState {
    return {
      isConnected: this.#welcomedAtMs !== undefined,
      address: this.#destination.name,
      replicaId: this.#replicaId,
      problem: this.#problem,
      isRefused: this.#refusedInARow >= this.#options.replicas.size,
    };
  }

  get isConnected(): boolean {
    return this.#welcomedAtMs !== undefined;
  }

  start(): void {
    this.#unsubscribe ??= this.#options.onRenewal?.(() => this.#renewed());
    this.#connect();
  }

  /** Disables reconnects, but leaves the current connection open until the server ends it. */
  finish(): void {
    this.#isStopped = true;
  }

  stop(): void {
    this.#isStopped = true;
    this.#unsubscribe?.();
    this.#disconnect();
  }

  /** Replaces the connection with a new one to the same replica. */
  reconnect(): void {
    if (this.#isStopped) return;
    this.#moveTo = this.#replicaId;
    this.#disconnect();
    this.#wait(0);
  }

  /** Reconnects with a renewed certificate, since the old one will expire or may have caused a rejection. */
  #renewed(): void {
    if (this.isConnected || this.#refusedInARow > 0) this.reconnect();
  }

  /** Whether all replicas have been tried since the last successful connect. */
  get #isRoundOver(): boolean {
    return this.#failedInARow >= this.#options.replicas.size;
  }

  #connect(): void {
    const { replicas, resolver, openTimeoutMs = STREAM_OPEN_TIMEOUT_MS } = this.#options;
    const attempt = ++this.#attempt;
    const isCurrent = () => attempt === this.#attempt && !this.#isStopped;
    this.#awaitServer(openTimeoutMs, () =>
      this.#failed(`no answer within ${openTimeoutMs / 1000} s`, {
        ...NO_DETAILS,
        code: "TIMEOUT",
      }),
    );
    const moveTo = this.#moveTo;
    this.#moveTo = "";
    const wanted = replicas.next(undefined, moveTo);
    this.#destination = wanted;
    const host = resolver && hostToResolve(wanted.name);
    if (host === undefined) {
      this.#open(wanted);
      return;
    }
    // Resolves the host name for each attempt, to follow DNS changes.
    resolver?.addresses(host).then(
      (addresses) => {
        if (!isCurrent()) return;
        replicas.resolved(wanted.name, addresses);
        this.#open(replicas.next(wanted.name, moveTo));
      },
      (error: Error) => {
        if (!isCurrent()) return;
        if (wanted.address === wanted.name) this.#failed(`${host}: ${error.message}`);
        else this.#open(wanted);
      },
    );
  }

  #open(destination: Destination): void {
    this.#destination = destination;
    const attempt = this.#attempt;
    const isCurrent = () => attempt === this.#attempt;
    const connection = this.#options.open(destination, {
      welcomed: (replicaId, lifeEveryMs, replicas) => {
        if (isCurrent()) this.#welcomed(replicaId, lifeEveryMs, replicas);
      },
      alive: () => isCurrent() && this.#alive(),
      drained: (retryAfterMs, reason, replicas, moveTo = "") => {
        if (!isCurrent()) return;
        this.#moveTo = moveTo;
        this.#drained(retryAfterMs, reason, replicas);
      },
      ended: (end) => isCurrent() && this.#ended(end),
    });
    // If `open` failed synchronously, the next attempt is already scheduled.
    if (isCurrent()) this.#connection = connection;
    else connection.close();
  }

  #welcomed(replicaId: string, lifeEveryMs: number, told: readonly ReplicaAddress[]): void {
    const { clock, log, purpose, replicas, silenceFactor } = this.#options;
    this.#welcomedAtMs = clock.nowMs();
    this.#replicaId = replicaId;
    this.#problem = "";
    this.#refusedInARow = 0;
    this.#failedInARow = 0;
    this.#lifeTimeoutMs = lifeEveryMs * silenceFactor;
    this.#alive();
    replicas.welcomed(this.#destination, replicaId);
    const address = formatDestination(this.#destination);
    log.info({ purpose, address, replica: replicaId }, "connected to the control plane");
    const passedOver = replicas.told(told);
    if (passedOver.length > 0) log.info({ replicas: passedOver }, PASSED_OVER);
    this.#options.onNews?.({ ...this.state, isRefused: false, reason: "" });
  }

  #alive(): void {
    if (this.#welcomedAtMs === undefined) return;
    this.#awaitServer(this.#lifeTimeoutMs, () =>
      this.#failed(`no message for ${Math.round(this.#lifeTimeoutMs / 1000)} s`),
    );
  }

  #drained(retryAfterMs: number, reason: string, told: readonly ReplicaAddress[]): void {
    const { log, purpose, random, replicas } = this.#options;
    const fields = { purpose, address: formatDestination(this.#destination), retryAfterMs, reason };
    log.info(fields, "the control plane sends this agent to another replica");
    replicas.told(told);
    const isAlone = replicas.size === 1;
    this.#backoff.reset();
    this.#problem = reason;
    this.#disconnect();
    replicas.failed(this.#destination);
    this.#wait((isAlone ? retryAfterMs : 0) + random() * RECONNECT_JITTER_MS);
  }

  /** Treats CANCELLED as a lost connection, because streams that the client cancels do not report an end. */
  #ended({ code, reason, message, retryAfterMs, error }: StreamEnd): void {
    // The open stream's token was revoked. Retry promptly, because a new token may be available.
    const isOutdated = code === UNAUTHENTICATED && this.isConnected;
    this.#failed(message === "" ? `the stream ended with status ${code}` : message, {
      isRefused: REFUSALS.has(code) && !isOutdated,
      reason,
      retryAfterMs,
      error,
    });
  }

  #failed(problem: string, details: FailureDetails = NO_DETAILS): void {
    if (this.#isStopped) {
      this.#disconnect();
      return;
    }
    const { clock, replicas } = this.#options;
    const { reason } = details;
    const heldMs = this.#welcomedAtMs === undefined ? 0 : clock.nowMs() - this.#welcomedAtMs;
    if (heldMs >= BACKOFF_RESET_AFTER_MS) this.#backoff.reset();
    const destination = this.#destination;
    this.#disconnect();
    this.#failedInARow++;
    this.#refusedInARow = details.isRefused ? this.#refusedInARow + 1 : 0;
    // A refusal is final only when all replicas refuse.
    const isRefused = this.#refusedInARow >= replicas.size;
    replicas.failed(destination);
    const askedMs = this.#isRoundOver ? (details.retryAfterMs ?? 0) : 0;
    const leastMs = Math.max(askedMs, isRefused ? REFUSED_RETRY_MS : 0);
    const waitMs = Math.round(leastMs + this.#backoff.nextMs());
    this.#problem = problem;
    const fields = { address: formatDestination(destination), problem, retryInMs: waitMs };
    this.#report(fields, isRefused, heldMs > 0);
    this.#wait(waitMs);
    const { name: address } = destination;
    const { code = "UNREACHABLE" } = details;
    const error =
      details.error ??
      new MeshError(code, `cannot reach the control plane at ${address} (${problem})`);
    const isRoundOver = this.#isRoundOver;
    this.#options.onNews?.({ ...this.state, address, isRefused, reason, error, isRoundOver });
  }

  #report(failure: object, isRefused: boolean, hasHeld: boolean): void {
    const { clock, log, purpose } = this.#options;
    const fields = { purpose, ...failure };
    const nowMs = clock.nowMs();
    const isNews = hasHeld || (this.#isRoundOver && nowMs - this.#warnedAtMs >= WARN_EVERY_MS);
    if (isNews) this.#warnedAtMs = nowMs;
    if (isRefused)
      log.error(fields, "the control plane refuses this agent; repair its configuration");
    else if (isNews) log.warn(fields, "lost the control plane; serving the last known endpoints");
    else log.debug(fields, "the control plane is still unreachable");
  }

  #disconnect(): void {
    this.#attempt++;
    this.#cancelTimer();
    const wasConnected = this.#welcomedAtMs !== undefined;
    this.#welcomedAtMs = undefined;
    this.#connection?.close();
    this.#connection = undefined;
    if (wasConnected) this.#options.lost();
  }

  #wait(delayMs: number): void {
    if (this.#isStopped) return;
    this.#cancelTimer();
    const { clock, maxRetryMs = delayMs } = this.#options;
    this.#cancelTimer = clock.after(Math.min(delayMs, maxRetryMs), () => this.#connect());
  }

  #awaitServer(timeoutMs: number, expire: () => void): void {
    this.#cancelTimer();
    this.#cancelTimer = startPeerTimeout(this.#options.clock, timeoutMs, expire);
  }
}

type FailureDetails = Pick<StreamEnd, "reason" | "retryAfterMs" | "error"> & {
  readonly isRefused: boolean;
  readonly code?: "TIMEOUT";
};

const NO_DETAILS: FailureDetails = { isRefused: false, reason: "", retryAfterMs: undefined };
