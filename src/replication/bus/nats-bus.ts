import { ErrorCode, type NatsConnection, NatsError } from "nats";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { natsDefectsOf, RECOMMENDED_NATS_VERSION } from "../../shared/core/nats-versions.ts";
import { RepeatedLogFilter } from "../../shared/core/repeated-messages.ts";
import type { Log } from "../../shared/log/log.ts";
import type {
  Bus,
  BusMessage,
  BusProblem,
  BusState,
  BusStateChange,
  BusSubscription,
} from "../../shared/nats/bus.ts";
import { isSubjectPattern, matchesSubject } from "../../shared/nats/core/subjects.ts";
import { DIAL_TIMEOUT_MS, dialNats, type NatsDialOptions } from "../../shared/nats/nats-dial.ts";
import { NatsLink } from "../../shared/nats/nats-link.ts";
import { describeForbidden, natsPermissionAdvice } from "../../shared/nats/nats-problem.ts";
import { type NatsServer, serversToDial } from "../../shared/nats/nats-settings.ts";
import { withNatsTimeout } from "../../shared/nats/within-time.ts";
import { BusRequestError } from "../core/bus-request-error.ts";
import { NatsDenials } from "./nats-denials.ts";
import { NatsOutbox } from "./nats-outbox.ts";
import { NatsSubscriptions } from "./nats-subscriptions.ts";

/** The empty payload that probes a publish permission. Receivers ignore it. */
const NOTHING = new Uint8Array();

const EARLY_MS = 100;

/** The limit of in-flight requests. Replication needs only a handful, so reaching it means that replies have stopped. */
const MAX_REQUESTS = 1_024;

export interface NatsBusOptions extends NatsDialOptions {
  readonly log: Log;
}

/**
 * The bus over core NATS. Connects in the background and retries forever, so the program starts without waiting for
 * NATS.
 */
export class NatsBus implements Bus {
  readonly #options: NatsBusOptions;
  readonly #denials: NatsDenials;
  readonly #outbox: NatsOutbox;
  readonly #subscriptions: NatsSubscriptions;
  readonly #link: NatsLink;
  readonly #listeners = new Set<(change: BusStateChange) => void>();
  #server = "";
  #serverName = "";
  #serverVersion = "";
  #sinceMs: number;
  #connectCount = 0;
  #droppedCount = 0;
  #listenerErrorCount = 0;
  #requestCount = 0;
  #lastProblem: BusProblem | undefined;
  readonly #reported = new RepeatedLogFilter();
  #isClosed = false;

  /** @throws MeshError INVALID_ARGUMENT for a bad URL or contradictory settings */
  constructor(options: NatsBusOptions) {
    const { clock, random } = options;
    const servers = serversToDial(options);
    this.#options = options;
    this.#sinceMs = clock.nowMs();
    this.#denials = new NatsDenials(clock, random);
    this.#outbox = new NatsOutbox(clock, this.#denials);
    this.#subscriptions = new NatsSubscriptions({
      clock,
      denials: this.#denials,
      reply: (subject, payload) => this.#reply(subject, payload),
      denied: (pattern) => this.#denied("subscribe", pattern),
      listenerFailed: (error, subject) => this.#listenerFailed(error, { subject }),
    });
    this.#link = new NatsLink({
      servers,
      dial: (server) => dialNats(server, options),
      clock,
      random,
      events: {
        ready: (connection, server) => this.#ready(connection, server),
        lost: (connection, problem) => this.#lost(connection, problem),
        replaced: (connection) => this.#subscriptions.detach(connection),
        problem: (problem) => this.#problem(problem),
        denied: (operation, subject) => this.#deniedByStatus(operation, subject),
      },
    });
    this.#link.start();
  }

  get state(): BusState {
    return {
      isConnected: this.#outbox.isOpen,
      server: this.#server,
      serverName: this.#serverName,
      serverVersion: this.#serverVersion,
      sinceMs: this.#sinceMs,
      maxPayloadBytes: this.#outbox.maxPayloadBytes,
      rttMs: this.#outbox.rttMs,
      reconnectCount: Math.max(0, this.#connectCount - 1),
      droppedCount: this.#droppedCount,
      listenerErrorCount: this.#listenerErrorCount,
      lastProblem: this.#lastProblem,
      denied: this.#denials.list,
    };
  }

  publish(subject: string, payload: Uint8Array): boolean {
    const refusal = this.#outbox.send(subject, payload);
    if (refusal !== undefined) this.#drop();
    // A lost connection and a denied subject have their own warnings.
    if (refusal === "too-large")
      this.#warnOfDrop(subject, "it exceeds the NATS server's max_payload");
    if (refusal === "overload") this.#warnOfDrop(subject, "the NATS server reads too slowly");
    return refusal === undefined;
  }

  subscribe(pattern: string, listener: (message: BusMessage) => void): BusSubscription {
    if (!isSubjectPattern(pattern)) {
      throw new MeshError("INTERNAL", `"${pattern}" is not a valid subject pattern`);
    }
    if (matchesSubject(pattern, `${this.#options.inboxPrefix}.client.request`)) {
      // Reject the pattern, because NATS sends a "no responders" reply to only one subscription that matches the inbox.
      throw new MeshError("INTERNAL", `"${pattern}" matches the subjects where replies arrive`);
    }
    return this.#subscriptions.add(pattern, listener);
  }

  async request(subject: string, payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const accepted =
      this.#requestCount >= MAX_REQUESTS
        ? "overload"
        : this.#outbox.accept(subject, payload.length);
    if (typeof accepted === "string") {
      this.#drop();
      throw new BusRequestError(accepted, subject);
    }
    this.#requestCount++;
    try {
      const timeout = Math.max(1, timeoutMs);
      return (await accepted.request(subject, payload, { timeout })).data;
    } catch (error) {
      throw new BusRequestError(failureOf(error, accepted), subject, error);
    } finally {
      this.#requestCount--;
    }
  }

  onState(listener: (change: BusStateChange) => void): () => void {
    this.#listeners.add(listener);
    return () => this.#listeners.delete(listener);
  }

  async close(): Promise<void> {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#listeners.clear();
    this.#outbox.shut();
    await this.#link.close();
    this.#subscriptions.close();
  }

  /** Announces a connection only after the server has confirmed all subscriptions. */
  async #ready(connection: NatsConnection, server: NatsServer): Promise<void> {
    const { clock, log, dialTimeoutMs = DIAL_TIMEOUT_MS } = this.#options;
    if (!this.#outbox.isOpen) this.#denials.clear();
    this.#subscriptions.attach(connection);
    try {
      await withNatsTimeout(connection.flush(), dialTimeoutMs, clock, "subscribing");
      if (connection.isClosed()) {
        throw (await connection.closed()) ?? new Error("it closed the connection");
      }
    } catch (error) {
      this.#subscriptions.detach(connection);
      throw error;
    }
    if (this.#isClosed) return;
    this.#outbox.open(connection);
    this.#server = server.url;
    this.#serverName = connection.info?.server_name ?? "";
    this.#noteVersion(connection.info?.version ?? "");
    this.#sinceMs = clock.nowMs();
    this.#connectCount++;
    const isFirst = this.#connectCount === 1;
    if (this.#denials.list.length === 0) this.#reported.forget();
    log.info(
      { server: server.url, serverName: this.#serverName, version: connection.info?.version },
      isFirst ? "connected to NATS" : "connected to NATS again",
    );
    this.#notify({ kind: "connected", server: server.url });
  }

  #lost(connection: NatsConnection, problem: BusProblem): void {
    this.#subscriptions.detach(connection);
    this.#outbox.shut();
    this.#sinceMs = this.#options.clock.nowMs();
    this.#note(problem);
    this.#notify({ kind: "disconnected", problem });
  }

  #problem(problem: BusProblem): void {
    this.#note(problem);
    this.#notify({ kind: "problem", problem });
  }

  #note(problem: BusProblem): void {
    const { clock, log } = this.#options;
    this.#lastProblem = problem;
    if (this.#reported.isDue(problem.message, clock.nowMs())) {
      log.warn({ kind: problem.kind }, problem.message);
    }
  }

  #deniedByStatus(operation: "publish" | "subscribe", subject: string): void {
    // Each subscription reports its own denial, so handle only denials of publishes and of the reply inbox here.
    if (operation === "subscribe" && this.#subscriptions.has(subject)) return;
    const waitMs = this.#denials.add(operation, subject);
    this.#denied(operation, subject);
    if (operation === "publish") this.#tryAgainIn(waitMs, subject);
  }

  /** Probes a denied subject later. Otherwise the denial would never clear if nothing else publishes to the subject. */
  #tryAgainIn(waitMs: number, subject: string): void {
    this.#options.clock.after(waitMs, () => {
      if (this.#isClosed || !this.#denials.has("publish", subject)) return;
      // The retry may not be due yet: a timer can fire early, and another publish may just have retried.
      const isEarly = this.#outbox.send(subject, NOTHING) === "denied";
      if (isEarly) this.#tryAgainIn(EARLY_MS, subject);
    });
  }

  #denied(operation: "publish" | "subscribe", subject: string): void {
    const fix = natsPermissionAdvice(operation, subject);
    const action = describeForbidden(operation, subject);
    const message = `NATS server ${this.#server} forbids ${action}: ${fix}`;
    this.#problem({ kind: "permission", message });
  }

  #reply(subject: string, payload: Uint8Array): boolean {
    // The requester chooses the reply subject, and must not make this process publish anywhere else.
    const isInbox = subject.startsWith(`${this.#options.inboxPrefix}.`);
    return isInbox ? this.publish(subject, payload) : this.#drop();
  }

  /** Warns once per version, so that reconnects do not repeat the warning. */
  #noteVersion(version: string): void {
    if (version === this.#serverVersion) return;
    this.#serverVersion = version;
    const defects = natsDefectsOf(version);
    if (defects.length === 0) return;
    this.#options.log.warn(
      { server: this.#server, version, defects },
      `this NATS version has known defects; upgrade to ${RECOMMENDED_NATS_VERSION} or newer`,
    );
  }

  #warnOfDrop(subject: string, cause: string): void {
    const { log, clock } = this.#options;
    if (this.#reported.isDue(cause, clock.nowMs()))
      log.warn(
        { subject, total: this.#droppedCount },
        `a message to other replicas was dropped: ${cause}`,
      );
  }

  #drop(): false {
    this.#droppedCount++;
    return false;
  }

  #notify(change: BusStateChange): void {
    for (const listener of this.#listeners) {
      try {
        listener(change);
      } catch (error) {
        this.#listenerFailed(error, { change: change.kind });
      }
    }
  }

  #listenerFailed(error: unknown, where: object): void {
    this.#listenerErrorCount++;
    // Logs only when the count is a power of two, because a broken listener throws for every message.
    const count = this.#listenerErrorCount;
    if ((count & (count - 1)) !== 0) return;
    this.#options.log.error({ err: error, count, ...where }, "a bus listener threw an error");
  }
}

function failureOf(error: unknown, connection: NatsConnection): BusRequestError["reason"] {
  // Check for a closed connection first, because the client reports its pending requests as TIMEOUT.
  if (connection.isClosed() || !(error instanceof NatsError)) return "disconnected";
  if (error.code === ErrorCode.NoResponders) return "no-responders";
  if (error.code === ErrorCode.PermissionsViolation) return "denied";
  if (error.code === ErrorCode.MaxPayloadExceeded) return "too-large";
  return error.code === ErrorCode.Timeout ? "timeout" : "disconnected";
}
