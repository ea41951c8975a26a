import type { EndpointUpdateResult } from "../discovery/core/apply-result.ts";
import { inFlightKey } from "../discovery/core/drain-state/in-flight-key.ts";
import type { EndpointSet } from "../discovery/core/endpoint-set.ts";
import type {
  EndpointsUpdate,
  InFlightReport,
  ResourceAck,
  WatchUpdate,
} from "../discovery/core/update.ts";
import type { LimitDemand, LimitShares } from "../routing/core/limits/limit-spec.ts";
import type { Endpoint } from "../shared/core/endpoint.ts";
import { type ServiceKey, serviceKey, splitServiceKey } from "../shared/core/names.ts";
import type { LocalStatus } from "../shared/core/status-report.ts";
import { VersionVector } from "../shared/core/version-vector.ts";
import type { Destination } from "../shared/grpc/client/destination.ts";
import { repeatTogether } from "../shared/timing/repeat.ts";
import { waitForEvent } from "../shared/timing/wait-for-event.ts";
import { ReportBatcher } from "../telemetry/core/report-batcher.ts";
import type { AgentTapRequest, AgentTapResponse } from "../telemetry/core/tap/tap.ts";
import type { ServiceTraffic } from "../telemetry/core/traffic-report.ts";
import { AckBatcher } from "./ack-batcher.ts";
import {
  type ConnectionChange,
  type ConnectionDependencies,
  type ConnectionEvents,
  ConnectionLoop,
  type ConnectionState,
} from "./connection-loop.ts";
import type { FirstListing } from "./first-listing.ts";
import { StatusSender } from "./status-sender.ts";
import type {
  AgentHello,
  ServiceSubscription,
  WatchSource,
  WatchStream,
  WatchWelcome,
} from "./watch-source.ts";

/** The server rejects a message with more subscriptions than this. */
const MAX_SUBSCRIPTIONS_A_MESSAGE = 1_000;

/** Tolerates two lost heartbeats. With the server's interval of 10 s, a stream ends after 25 s of silence. */
const SILENCE_FACTOR = 2.5;

/** Minimum interval between resubscriptions to a service that stays out of sync. */
export const RESUBSCRIBE_RETRY_MS = 60_000;

const MAX_SAVE_WAIT_MS = 2_000;

/** How long a stop waits for the server to close the stream. */
const GOODBYE_MS = 1_000;

/** The maximum number of cached in-flight counts. The cache is cleared when it is full. */
const MAX_REPORTED = 10_000;

export interface WatchedService {
  readonly key: ServiceKey;
  readonly set: EndpointSet;
}

/** The store that a watch updates: an `EndpointCache`, or the service table of a data plane. */
export interface WatchedServices {
  readonly wantsAll: boolean;
  entries(): Iterable<WatchedService>;
  entry(key: ServiceKey): WatchedService | undefined;
  /** Applies the update synchronously. @returns `undefined` for an unknown service */
  apply(update: WatchUpdate, epoch: number): EndpointUpdateResult | undefined;
  /** Called when the control plane refuses a subscription, which then gets no update. */
  refused?(key: ServiceKey): void;
}

export interface InFlightRequestSource {
  inFlightOf(key: ServiceKey, endpoint: Endpoint): number;
  /** Explains a count that does not stand for requests. */
  reasonOf?(key: ServiceKey, endpoint: Endpoint): string | undefined;
  /** Returns the time until the cached lists that hold the endpoint expire, or 0 if that is unknown. */
  remainingMsOf?(key: ServiceKey, endpoint: Endpoint): number;
  /** Returns the endpoints that were removed from a service but still have requests in flight. Default: none. */
  retiredOf?(key: ServiceKey): readonly Endpoint[];
  /** Resolves when routing uses the current endpoints, so that the update can be acknowledged. Default: at once. */
  applied?(key: ServiceKey): Promise<unknown>;
}

export interface EndpointWatchOptions extends ConnectionDependencies {
  readonly source: WatchSource;
  readonly hello: AgentHello;
  readonly services: WatchedServices;
  /** For a watch of all services whose program must know when they have arrived. */
  readonly listing?: FirstListing | undefined;
  /** Omitted if the program sends no requests. */
  readonly requests?: InFlightRequestSource;
  /** The version vector of the endpoints that the client already has. Default: none. */
  readonly seen?: VersionVector;
  /** Saves the endpoints for the next run. A drain is acknowledged only afterwards, so that a crash cannot undo it. */
  readonly save?: (() => Promise<unknown>) | undefined;
  readonly onLimits?: (limits: LimitShares) => void;
  /** Called once a new stream can take reports. */
  readonly onWelcome?: () => void;
  /** Answers a tap query. The returned promise must not reject. */
  readonly onTap?: ((question: AgentTapRequest) => Promise<AgentTapResponse>) | undefined;
  /** Called after each successful connect and each failure. */
  readonly onConnection?: ((news: ConnectionChange) => void) | undefined;
}

/** Keeps the watched services up to date, from any reachable replica of the control plane. */
export class EndpointWatch {
  readonly #options: EndpointWatchOptions;
  readonly #loop: ConnectionLoop;
  readonly #acks: AckBatcher;
  readonly #seen: VersionVector;
  /** Services whose draining endpoints were reported on the current stream. */
  readonly #introduced = new Set<ServiceKey>();
  readonly #batcher = new ReportBatcher();
  readonly #status = new StatusSender();
  #hello: AgentHello;
  #stream: WatchStream | undefined;
  #openedAtMs = 0;
  #heartbeatIntervalMs = 0;
  #epoch = 0;
  /** Whether the current replica has shown that it has all resources that this client has seen. */
  #hasResources = false;
  #beats = 0;
  #cancelBeat: () => void = () => undefined;
  #lastUpdateAtMs: number | undefined;
  /** Time of the last resubscription to each service that was out of sync. */
  readonly #askedAgainAtMs = new Map<ServiceKey, number>();
  /** Services whose local endpoints differ from the server's endpoints. */
  readonly #outOfSync = new Set<ServiceKey>();
  /** Resolves when the drains so far are saved; `undefined` if they are. */
  #saving: Promise<unknown> | undefined;
  #cancelRetry: (() => void) | undefined;
  #goodbye: (() => void) | undefined;
  /** Last reported number of requests in flight, by `inFlightKey`. */
  readonly #reported = new Map<string, number>();

  constructor(options: EndpointWatchOptions) {
    this.#options = options;
    this.#hello = options.hello;
    this.#seen = options.seen ?? new VersionVector();
    this.#acks = new AckBatcher(options.clock, (acks) => this.#sendAcks(acks));
    this.#loop = new ConnectionLoop({
      ...options,
      purpose: "watch",
      silenceFactor: SILENCE_FACTOR,
      open: (destination, events) => this.#open(destination, events),
      lost: () => this.#lost(),
      onNews: (news) => {
        // A refusal must be known before saved services make the program ready.
        options.onConnection?.(news);
        if (!news.isConnected) options.listing?.failed();
      },
    });
  }

  get state(): ConnectionState {
    return this.#loop.state;
  }

  /** Monotonic time of the last update or heartbeat; `undefined` before the first. */
  get lastHeardAtMs(): number | undefined {
    return this.#lastUpdateAtMs;
  }

  start(): void {
    this.#options.listing?.connecting();
    this.#loop.start();
  }

  /** Closes the stream gracefully, so that no drain waits for this agent. */
  async stop(): Promise<void> {
    const stream = this.#stream;
    this.#options.listing?.stop();
    this.#loop.finish();
    if (stream !== undefined) {
      this.#acks.flush();
      this.#sendTraffic(this.#batcher.pass([], this.#options.clock.nowMs()));
      this.#sendTraffic(this.#batcher.flush());
      await waitForEvent(this.#options.clock, GOODBYE_MS, (ended) => {
        this.#goodbye = ended;
        stream.goodbye();
      });
    }
    this.#loop.stop();
  }

  /** Reopens the stream with a new hello message, because no other message describes the agent. */
  changeHello(changes: Partial<AgentHello>): void {
    this.#hello = { ...this.#hello, ...changes };
    this.#loop.reconnect();
  }

  /** Closes the stream without a goodbye, because the agent still sends requests. Drains then treat the agent as lost. */
  abandon(): void {
    this.#loop.stop();
  }

  /** Subscribes to another service, immediately if connected and otherwise at the next connect. */
  subscribe(namespace: string, service: string): void {
    if (!this.#options.services.wantsAll) this.askFor(serviceKey(namespace, service));
  }

  /** Subscribes by name even when watching all services, because that watch sends nothing for a nonexistent service. */
  askFor(key: ServiceKey): void {
    if (this.#loop.isConnected) this.#stream?.subscribe(false, [this.#subscription(key)]);
  }

  unsubscribe(namespace: string, service: string): void {
    const key = serviceKey(namespace, service);
    this.#introduced.delete(key);
    this.#outOfSync.delete(key);
    this.#askedAgainAtMs.delete(key);
    // When watching all services, unsubscribing would hide this service if it is created later.
    if (!this.#options.services.wantsAll) this.#stream?.unsubscribe([{ namespace, service }]);
  }

  /** Reports that the last request to a draining endpoint has ended. */
  becameIdle(key: ServiceKey, endpoint: Endpoint): void {
    const former = this.#reported.get(inFlightKey(key, endpoint));
    if (former === undefined || former === 0) return;
    this.#reported.set(inFlightKey(key, endpoint), 0);
    this.#stream?.reportInFlight([reportOf(key, endpoint, 0)]);
  }

  /** Reports these endpoints' in-flight counts immediately, for programs that count across processes. */
  reportRequests(key: ServiceKey, endpoints: readonly Endpoint[]): void {
    if (endpoints.length > 0) this.#reportInFlight(key, endpoints);
  }

  /** @param traffic the counts of the last second. Without a connection, they are sent later. */
  reportTraffic(traffic: readonly ServiceTraffic[]): void {
    const nowMs = this.#options.clock.nowMs();
    if (this.#stream === undefined || !this.#loop.isConnected) this.#batcher.keep(traffic, nowMs);
    else this.#sendTraffic(this.#batcher.pass(traffic, nowMs));
  }

  /** @param take returns the demand for shared rate limits; called only while connected */
  reportDemand(take: () => readonly LimitDemand[]): void {
    const demands = this.#loop.isConnected ? take() : [];
    if (demands.length > 0) this.#stream?.reportDemand?.(demands);
  }

  /**
   * @param read returns the agent's current status; called only while connected
   * @returns whether a report was sent
   */
  reportStatus(read: () => LocalStatus): boolean {
    if (this.#stream === undefined || !this.#loop.isConnected) return false;
    return this.#status.send(this.#stream, read());
  }

  #sendTraffic(traffic: readonly ServiceTraffic[]): void {
    const sentAtMs = this.#options.clock.nowMs() - this.#openedAtMs;
    for (let i = 0; i < traffic.length; i += MAX_SUBSCRIPTIONS_A_MESSAGE)
      this.#stream?.reportTraffic(traffic.slice(i, i + MAX_SUBSCRIPTIONS_A_MESSAGE), sentAtMs);
  }

  #open(destination: Destination, events: ConnectionEvents): { close(): void } {
    this.#openedAtMs = this.#options.clock.nowMs();
    const hello = { ...this.#hello, seen: this.#seen.list() };
    const stream = this.#options.source.open(destination, hello, {
      welcome: (welcome) => {
        this.#stream = stream;
        events.welcomed(welcome.replicaId, welcome.heartbeatIntervalMs, welcome.replicas);
        this.#welcomed(welcome);
        this.#options.onWelcome?.();
      },
      update: (update) => {
        events.alive();
        this.#update(update);
        this.#options.listing?.received(update);
      },
      heartbeat: (reportSeconds = 1) => {
        this.#batcher.setSeconds(reportSeconds);
        this.#lastUpdateAtMs = this.#options.clock.nowMs();
        events.alive();
      },
      limits: (limits) => this.#options.onLimits?.(limits),
      tap: (question) =>
        void this.#options.onTap?.(question).then((one) => stream.answerTap?.(one)),
      refused: (services, reason) => {
        const names = services
          .filter((name) => !this.#options.listing?.isMarker(name))
          .map((name) => serviceKey(name.namespace, name.service));
        if (names.length === 0) return;
        for (const key of names) this.#options.services.refused?.(key);
        const fields = { services: names, reason };
        this.#options.log.warn(fields, "the control plane refuses to tell this agent of services");
      },
      drain: (...drain) => events.drained(...drain),
      end: (end) => events.ended(end),
    });
    return stream;
  }

  #welcomed({ epoch, heartbeatIntervalMs }: WatchWelcome): void {
    this.#epoch = epoch;
    this.#heartbeatIntervalMs = heartbeatIntervalMs;
    this.#hasResources = false;
    const { services, listing } = this.#options;
    const subscriptions = Array.from(services.entries(), ({ key }) => this.#subscription(key));
    for (let i = 0; i < subscriptions.length; i += MAX_SUBSCRIPTIONS_A_MESSAGE) {
      this.#stream?.subscribe(false, subscriptions.slice(i, i + MAX_SUBSCRIPTIONS_A_MESSAGE));
    }
    // Subscribes to `*` after sending the resume tokens, because `*` covers every service that has no token.
    if (services.wantsAll) this.#stream?.subscribe(true, []);
    listing?.connected();
    if (listing?.isComplete === false)
      this.#stream?.subscribe(false, [{ ...listing.marker, resume: undefined }]);
    const beat = () => this.#stream?.heartbeat(++this.#beats);
    this.#cancelBeat = repeatTogether(this.#options.clock, heartbeatIntervalMs, beat);
  }

  #subscription(key: ServiceKey): ServiceSubscription {
    return {
      ...splitServiceKey(key),
      resume: this.#options.services.entry(key)?.set.resumeToken(),
    };
  }

  #sendAcks(acks: readonly ResourceAck[]): void {
    const stream = this.#stream;
    const { requests } = this.#options;
    const saving = this.#saving;
    if (requests?.applied === undefined && saving === undefined) {
      stream?.acknowledge(acks);
      return;
    }
    for (const ack of acks) {
      const key = serviceKey(ack.nonce.namespace, ack.nonce.service);
      void Promise.all([requests?.applied?.(key), saving]).then(() => stream?.acknowledge([ack]));
    }
  }

  #drainingOf(key: ServiceKey): Endpoint[] {
    return this.#options.services.entry(key)?.set.draining() ?? [];
  }

  #inFlightOf(key: ServiceKey, endpoint: Endpoint): number {
    return this.#options.requests?.inFlightOf(key, endpoint) ?? 0;
  }

  #lost(): void {
    const heardAtMs = Math.max(this.#openedAtMs, this.#lastUpdateAtMs ?? 0);
    const wasSilent = this.#options.clock.nowMs() - heardAtMs > 2 * this.#heartbeatIntervalMs;
    if (this.#stream !== undefined && wasSilent) this.#batcher.lostSince(heardAtMs);
    this.#stream = undefined;
    this.#goodbye?.();
    this.#cancelBeat();
    this.#cancelRetry?.();
    this.#cancelRetry = undefined;
    this.#batcher.setSeconds(1);
    this.#acks.clear();
    this.#reported.clear();
    this.#introduced.clear();
    this.#askedAgainAtMs.clear();
    this.#outOfSync.clear();
  }

  #update(update: WatchUpdate): void {
    this.#lastUpdateAtMs = this.#options.clock.nowMs();
    const { namespace, service, version } = update;
    const { services, listing } = this.#options;
    const compared = this.#compared(update);
    const result = listing?.isMarker(update) ? undefined : services.apply(compared, this.#epoch);
    if (update.type === "service" || result === undefined) {
      const chunk = update.type === "service" ? 0 : update.chunk;
      const nonce = { type: update.type, namespace, service, version, chunk };
      const rejected = result?.rejected ?? [];
      const ack = { nonce, rejected, digestMismatch: false, held: false };
      this.#acks.add(ack, rejected.length > 0);
      return;
    }
    if (result.outcome === "out-of-step") {
      this.#askAgain(serviceKey(namespace, service), false);
      return;
    }
    this.#acknowledge(update, result);
    if (result.digestMismatch) this.#askAgain(serviceKey(namespace, service), true);
    else if (result.outcome === "applied") this.#outOfSync.delete(serviceKey(namespace, service));
  }

  /** Records an update's version vector, and flags the update if its replica lacks resources that this client has seen. */
  #compared(update: WatchUpdate): WatchUpdate {
    if (update.type !== "endpoints" || update.positions === undefined) return update;
    const { positions, settled } = update;
    this.#seen.merge(positions, this.#options.clock.wallMs());
    if (settled) this.#seen.followStore(positions);
    // Once true, this stays true: a replica reuses encoded updates, so a later update can carry older positions.
    this.#hasResources ||= !this.#seen.hasNewerResources(positions);
    return this.#hasResources ? update : { ...update, lacksResources: true };
  }

  /** Must be called only after routing has applied the update, because drains rely on the acknowledgement. */
  #acknowledge(update: EndpointsUpdate, result: EndpointUpdateResult): void {
    const { namespace, service, version, chunk } = update;
    const { rejected, digestMismatch, held } = result;
    const key = serviceKey(namespace, service);
    // The first acknowledgement on a stream reports all draining endpoints, because the server does not know them yet.
    const draining = this.#introduced.has(key) ? result.draining : this.#drainingOf(key);
    this.#introduced.add(key);
    const nonce = { type: "endpoints" as const, namespace, service, version, chunk };
    const isUrgent = result.urgent || draining.length > 0 || rejected.length > 0 || digestMismatch;
    const reported = [...draining, ...this.#busyAgain(key, draining)];
    // Sends the in-flight counts before the ACK, or the server would trust a stale count from an earlier drain.
    if (reported.length > 0 && this.#hello.isDataPlane) this.#reportInFlight(key, reported);
    if (draining.length > 0 && this.#hello.isDataPlane) this.#save();
    this.#acks.add({ nonce, rejected, digestMismatch, held }, isUrgent);
    if (rejected.length > 0) {
      const fields = { service: key, rejected };
      this.#options.log.warn(fields, "endpoints that cannot be used; keeping their former content");
    }
  }

  /** The wait is limited, because a slow disk must not hold up the updates of all services. */
  #save(): void {
    const { save, clock } = this.#options;
    if (save === undefined) return;
    const { promise, resolve } = Promise.withResolvers<unknown>();
    const cancel = clock.after(MAX_SAVE_WAIT_MS, () => resolve(undefined));
    const saving = Promise.all([this.#saving, promise]).then(() => {
      cancel();
      if (this.#saving === saving) this.#saving = undefined;
    });
    this.#saving = saving;
    void save().then(resolve);
  }

  /**
   * Returns busy endpoints that the server considers idle: draining endpoints that were used as a last resort after
   * being reported idle, and endpoints that were removed while busy.
   */
  #busyAgain(key: ServiceKey, told: readonly Endpoint[]): Endpoint[] {
    const draining = this.#reported.size > 0 ? this.#drainingOf(key) : [];
    return [...draining, ...(this.#options.requests?.retiredOf?.(key) ?? [])].filter(
      (endpoint) =>
        (this.#reported.get(inFlightKey(key, endpoint)) ?? 0) === 0 &&
        this.#inFlightOf(key, endpoint) > 0 &&
        !told.includes(endpoint),
    );
  }

  #reportInFlight(key: ServiceKey, draining: readonly Endpoint[]): void {
    if (this.#reported.size + draining.length > MAX_REPORTED) this.#reported.clear();
    const reports = draining.map((endpoint) => {
      const count = this.#inFlightOf(key, endpoint);
      this.#reported.set(inFlightKey(key, endpoint), count);
      const reason = this.#options.requests?.reasonOf?.(key, endpoint);
      const remainingMs = this.#options.requests?.remainingMsOf?.(key, endpoint);
      return {
        ...reportOf(key, endpoint, count),
        ...(reason && { reason }),
        ...(remainingMs && { remainingMs }),
      };
    });
    this.#stream?.reportInFlight(reports);
  }

  /** Resubscribes to a service that is out of sync: at once the first time, then at most every 60 s. */
  #askAgain(key: ServiceKey, fromScratch: boolean): void {
    const { clock, services, log } = this.#options;
    if (fromScratch) services.entry(key)?.set.forgetPosition();
    this.#outOfSync.add(key);
    this.#cancelRetry ??= clock.after(RESUBSCRIBE_RETRY_MS, () => this.#retryOutOfSync());
    const lastMs = this.#askedAgainAtMs.get(key);
    if (lastMs !== undefined && clock.nowMs() - lastMs < RESUBSCRIBE_RETRY_MS) return;
    this.#askedAgainAtMs.set(key, clock.nowMs());
    const reason = fromScratch ? "the digest does not match" : "a version is missing";
    log.warn(
      { service: key, reason },
      "out of sync with the control plane; subscribing to the service again",
    );
    this.#stream?.subscribe(false, [this.#subscription(key)]);
  }

  #retryOutOfSync(): void {
    this.#cancelRetry = undefined;
    for (const key of [...this.#outOfSync]) this.#askAgain(key, false);
  }
}

function reportOf(key: ServiceKey, endpoint: Endpoint, count: number): InFlightReport {
  return {
    ...splitServiceKey(key),
    instanceId: endpoint.id,
    registrationId: endpoint.registrationId,
    count,
  };
}
