import { HostAddresses, selectOneAddress } from "../../../client/host-addresses.ts";
import type { ServiceAgent } from "../../../discovery/core/drain-state/drain-barrier.ts";
import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { DiscoveryForFollowers, Follower } from "../../../discovery/follower.ts";
import { compiledRulesOf, limitsForwarding } from "../../../discovery/view-rules.ts";
import type { AgentView } from "../../../discovery/watch/agent-views.ts";
import { parseResourceName } from "../../../routing/core/xds-resource-name.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { ClusterTrust } from "../../../shared/core/trust.ts";
import type { NameResolver } from "../../../shared/network/name-resolver.ts";
import type { StreamTurnover } from "../../../shared/streams/stream-turnover.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { runInSlices } from "../../../shared/timing/in-slices.ts";
import { repeatEvery } from "../../../shared/timing/repeat.ts";
import { clientViews } from "./client-views.ts";
import type { XdsClientProfile } from "./core/client-routes.ts";
import { DrainingSessions } from "./draining-sessions.ts";
import { LoadReports, type ReportedRequests, type ServiceLoad } from "./load-reports.ts";
import { DepartedClients } from "./lost-clients.ts";
import { MovableConnections, type ReconnectableStream } from "./movable-connections.ts";
import { ListResponseCache } from "./shared-lists.ts";
import type { XdsSubscription } from "./subscription.ts";
import type { XdsTopic } from "./topic.ts";
import { clusterNamesOf, XdsTopics } from "./topics.ts";
import type { ResourceTypeStream, XdsClient } from "./type-stream.ts";
import type { XdsEncoder, XdsLoad, XdsLoadSession, XdsSession, XdsSink } from "./xds-service.ts";
import { XdsStream, type XdsStreamContext } from "./xds-stream.ts";

/** The limit is high because three languages' gRPC libraries open a separate stream for each service. */
export const MAX_XDS_STREAMS = 20_000;

/** The polling interval for changes to the mesh's TLS mode. */
const MODE_CHECK_MS = 250;

export interface XdsSessionsOptions {
  readonly clock: Clock;
  readonly discovery: DiscoveryForFollowers;
  readonly encoder: XdsEncoder;
  readonly resolver: NameResolver;
  readonly turnover: StreamTurnover;
  readonly trust?: (() => ClusterTrust | undefined) | undefined;
}

export class XdsSessions implements Follower {
  readonly #clock: Clock;
  readonly #discovery: DiscoveryForFollowers;
  readonly #context: XdsStreamContext;
  /** Clients with a TLS identity get different clusters and endpoints under the same names. */
  readonly #contextWithIdentity: XdsStreamContext;
  readonly #stopModeChecks: (() => void) | undefined;
  readonly #lists: ListResponseCache;
  readonly #loads = new LoadReports();
  readonly #lost: DepartedClients;
  readonly #wildcards = new Set<ResourceTypeStream>();
  /** The open streams, each with the function that removes it from its connection. */
  readonly #streams = new Map<XdsStream, () => void>();
  readonly #connections: MovableConnections;
  /** During a broadcast, the services whose clients have applied an update. Otherwise `undefined`. */
  #progressed: Set<ServiceKey> | undefined;
  /** The revisions of each guarded Route at its last change. */
  readonly #guardRevisions = new WeakMap<ServiceView, string>();
  #opened = 0;
  #isDraining = false;

  constructor({ clock, discovery, encoder, resolver, turnover, trust }: XdsSessionsOptions) {
    this.#connections = new MovableConnections(turnover);
    this.#clock = clock;
    this.#discovery = discovery;
    this.#lost = new DepartedClients(discovery.absentCallers);
    let answers = 0;
    this.#lists = new ListResponseCache(encoder, () => String(++answers));
    const progressed = (key: ServiceKey): void => this.#progress(key);
    const refresh = (service: ServiceKey): void => this.#refresh(service);
    const shared = () => ({
      discovery,
      encoder,
      lists: this.#lists,
      hosts: new HostAddresses(clock, resolver, selectOneAddress, refresh),
      sessions: new DrainingSessions(clock, refresh),
    });
    this.#context = {
      clock,
      discovery: { knowledge: discovery.knowledge, progressed },
      lists: this.#lists,
      topics: new XdsTopics(shared()),
      loads: this.#loads,
      lost: this.#lost,
      wildcards: this.#wildcards,
      closed: (stream) => {
        this.#streams.get(stream)?.();
        this.#streams.delete(stream);
      },
    };
    this.#contextWithIdentity = { ...this.#context, topics: new XdsTopics({ ...shared(), trust }) };
    this.#stopModeChecks = trust && this.#followMode(trust);
    discovery.follow(this);
  }

  get size(): number {
    return this.#streams.size;
  }

  get requests(): ReadonlyMap<ServiceKey, ReportedRequests> {
    return this.#loads.totals;
  }

  /** @throws MeshError LIMIT_REACHED or DRAINING */
  open(client: XdsClient, sink: XdsSink): XdsSession {
    if (this.#isDraining) {
      throw new MeshError("DRAINING", "this replica is shutting down; use another one", {
        retryAfterMs: 1_000,
      });
    }
    if (this.size >= MAX_XDS_STREAMS) {
      const description = `${MAX_XDS_STREAMS} streams a replica`;
      throw new MeshError("LIMIT_REACHED", `this replica serves ${description} already`, {
        quota: { subject: "xds-streams", description },
        retryAfterMs: 2_000,
      });
    }
    const run = `${this.#discovery.epoch}-${++this.#opened}`;
    const context = client.node.hasIdentity ? this.#contextWithIdentity : this.#context;
    const stream = new XdsStream(client, sink, context, run);
    this.#streams.set(stream, this.#connections.add(client.peer, "discovery", stream));
    return stream;
  }

  openLoads(
    peer: string,
    mayWatch: (key: ServiceKey) => boolean,
    stream?: ReconnectableStream,
  ): XdsLoadSession {
    const { reported, closed } = this.#loads.open(peer);
    const remove = stream && this.#connections.add(peer, "loads", stream);
    return {
      closed: () => {
        remove?.();
        closed();
      },
      reported: (loads) => {
        const known = loads.flatMap((load) => this.#count(load, mayWatch) ?? []);
        reported(known, this.#clock.nowMs());
      },
    };
  }

  changed(view: ServiceView): boolean {
    this.#sendGuardChanges(view);
    return this.#sendChanges(view);
  }

  /** A service's guards and rules are also part of the routes of every service that forwards or mirrors to it. */
  #sendGuardChanges(view: ServiceView): void {
    const { rules, revisions } = compiledRulesOf(view);
    const guardRevisions = limitsForwarding(rules) ? revisions : "";
    if (guardRevisions === (this.#guardRevisions.get(view) ?? "")) return;
    this.#guardRevisions.set(view, guardRevisions);
    if (this.#streams.size === 0) return;
    for (const other of this.#discovery.views())
      if (compiledRulesOf(other).rules?.others.includes(view.key)) this.#sendChanges(other);
  }

  #sendChanges(view: ServiceView): boolean {
    const { key, exists } = view;
    if (!exists) this.#loads.totals.delete(key);
    if (this.#wildcards.size === 0 && this.#topicsOf(key).length === 0) return false;
    // Keep the cluster of a deleted rule until the service is removed, because a proxy may still use that cluster.
    const names = exists
      ? clusterNamesOf(view, this.#discovery)
      : this.#topicsOf(key).map(({ name }) => name);
    for (const clusters of this.#wildcards) {
      for (const name of names) {
        if (exists) clusters.appeared(name, key);
        else clusters.disappeared(name);
      }
    }
    this.#refresh(key);
    return true;
  }

  completed(): void {
    runInSlices(this.#clock, [...this.#streams.keys()], (stream) => stream.pump());
  }

  *agentsOf(service: ServiceKey): Iterable<ServiceAgent> {
    for (const { subscriptions } of this.#topicsOf(service)) {
      for (const subscription of subscriptions) if (subscription.mayCall) yield subscription;
    }
    yield* this.#lost.of(service, this.#clock.nowMs());
  }

  clientsByService(): ReadonlyMap<ServiceKey, readonly XdsClientProfile[]> {
    const clients = new Map<ServiceKey, XdsClientProfile[]>();
    for (const stream of this.#streams.keys()) {
      for (const [service, profile] of stream.profiles()) {
        clients.getOrInsert(service, []).push(profile);
      }
    }
    return clients;
  }

  agentViews(): AgentView[] {
    return clientViews([...this.#streams.keys()], this.#clock.nowMs());
  }

  /** Ends all streams. Clients keep their resources while they reconnect. */
  end(): void {
    this.#isDraining = true;
    this.#stopModeChecks?.();
    for (const stream of [...this.#streams.keys()]) stream.end();
  }

  #topicsOf(service: ServiceKey): XdsTopic<XdsSubscription>[] {
    return [...this.#context.topics.of(service), ...this.#contextWithIdentity.topics.of(service)];
  }

  #followMode(trust: () => ClusterTrust | undefined): () => void {
    let known: string | undefined;
    return repeatEvery(this.#clock, MODE_CHECK_MS, () => {
      const mode = trust()?.mode;
      if (mode === known) return;
      known = mode;
      for (const { key } of this.#discovery.views()) this.#refresh(key);
    });
  }

  /** Sends a service's changes. All topics are invalidated before any is sent, because some depend on others. */
  #refresh(service: ServiceKey): void {
    const topics = this.#topicsOf(service).filter((topic) => topic.changed());
    if (topics.length > 0) this.#lists.clear();
    const progressed = new Set<ServiceKey>();
    this.#progressed = progressed;
    for (const topic of topics) offer(topic);
    this.#progressed = undefined;
    for (const key of progressed) this.#discovery.progressed(key);
  }

  /** Tells drains that clients applied an update. Batched during a broadcast, because drains then scan all agents. */
  #progress(key: ServiceKey): void {
    if (this.#progressed === undefined) this.#discovery.progressed(key);
    else this.#progressed.add(key);
  }

  /** Adds a load report to the totals. Skips an unknown or forbidden service; clients can send any name. */
  #count(load: XdsLoad, mayWatch: (key: ServiceKey) => boolean): ServiceLoad | undefined {
    const parsed = parseResourceName(load.cluster);
    if (typeof parsed === "string" || !mayWatch(parsed.key)) return undefined;
    const topics = this.#topicsOf(parsed.key);
    if (!topics.some(({ view }) => view?.exists === true)) return undefined;
    this.#loads.count(parsed.key, load);
    return { ...load, service: parsed.key };
  }
}

function offer({ subscriptions }: XdsTopic<XdsSubscription>): void {
  for (const subscription of subscriptions) subscription.owner.offer(subscription);
}
