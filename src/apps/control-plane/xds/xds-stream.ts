import { agentRunKey } from "../../../discovery/core/drain-state/agent-run.ts";
import type { EarlierCallsState } from "../../../discovery/core/drain-state/applied-versions.ts";
import type { ServiceView } from "../../../discovery/core/service-view.ts";
import { clientKindOf, isEnvoy } from "../../../discovery/core/xds/client-kind.ts";
import { compiledRulesOf } from "../../../discovery/view-rules.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { XdsClientProfile } from "./core/client-routes.ts";
import type { XdsType } from "./core/resource.ts";
import type { XdsSubscription } from "./subscription.ts";
import type { XdsClientForm, XdsTopic } from "./topic.ts";
import {
  type ParentXdsStream,
  ResourceTypeStream,
  type XdsClient,
  type XdsContext,
} from "./type-stream.ts";
import type { XdsRequest, XdsSession, XdsSink } from "./xds-service.ts";

/** How long a new client waits at a just-started replica. Instances register again within one lease renewal. */
const STARTUP_WAIT_MS = 5_000;

export interface XdsStreamContext extends XdsContext {
  readonly closed: (stream: XdsStream) => void;
}

/** One open ADS stream, which carries resources of all types. */
export class XdsStream implements XdsSession, ParentXdsStream {
  readonly client: XdsClient;
  readonly form: XdsClientForm;
  readonly agentId: string;
  readonly openedAtMs: number;
  readonly types = new Map<XdsType, ResourceTypeStream>();
  hasWaited = false;
  isWritable = true;
  readonly #sink: XdsSink;
  readonly #context: XdsStreamContext;
  #isSentAway = false;
  /** Whether a proxy has received a cluster but may not have its endpoints yet. */
  #isWarming = false;
  /** The updated clusters whose endpoint lists have not been sent again yet. */
  readonly #awaitingList = new Set<string>();

  /** @param run distinguishes the streams of clients with the same node id, across all replicas */
  constructor(client: XdsClient, sink: XdsSink, context: XdsStreamContext, run: string) {
    this.client = client;
    this.form = {
      kind: clientKindOf(client.node.userAgent, client.variant === "delta", client.node.version),
      variant: client.variant,
    };
    this.agentId = agentRunKey(client.node.id.replaceAll("#", "_"), run);
    this.#sink = sink;
    this.#context = context;
    this.openedAtMs = context.clock.nowMs();
    if (context.discovery.knowledge.canDenyExistence) return;
    context.clock.after(STARTUP_WAIT_MS, () => {
      this.hasWaited = true;
      this.pump();
    });
  }

  request(request: XdsRequest): void {
    const known = this.types.get(request.type);
    const type = known ?? new ResourceTypeStream(this, this.#context, request);
    if (known === undefined) this.types.set(request.type, type);
    type.request(request);
    if (request.type !== "route") this.types.get("route")?.pump();
  }

  /** Delays routes to Envoy until their clusters are ready, or requests would fail. gRPC libraries need no delay. */
  mayAnswer(type: XdsType): boolean {
    if (type !== "route" || !isEnvoy(this.form.kind)) return this.isWritable;
    const lags = (one: XdsType): boolean => this.types.get(one)?.isUpToDate === false;
    this.#isWarming &&= lags("cluster") || lags("endpoints") || lags("member");
    return this.isWritable && !this.#isWarming && !lags("cluster");
  }

  /** Returns why the client's config is outdated, or `""`. Endpoints change often and are checked by version. */
  whyNotConfigured(): string {
    for (const { type, rejection, isUpToDate } of this.types.values()) {
      if (type === "endpoints" || type === "member") continue;
      if (rejection !== "") return `it refuses the change: ${rejection.slice(0, 200)}`;
      if (!isUpToDate) return "it has not acknowledged the change yet";
    }
    return "";
  }

  /**
   * Envoy's reports never confirm a drain, because they omit the requests to endpoints that are no longer listed (see
   * `sendLoadStatsRequest` in its source). Envoy receives every service, so it delays only those that it may call.
   */
  reportedCalls(topic: XdsTopic<XdsSubscription>, sinceMs: number): EarlierCallsState {
    const { loads } = this.#context;
    const { peer } = this.client;
    if (!isEnvoy(this.form.kind))
      return loads.wasIdleSince(peer, topic.cluster, sinceMs) ? "over" : "running";
    const service = topic.view?.key;
    const isUnused =
      service !== undefined &&
      loads.hasNeverCalled(peer, service, sinceMs) &&
      !this.#mayRouteTo(service);
    return isUnused ? "assumed-over" : "running";
  }

  #mayRouteTo(service: ServiceKey): boolean {
    const { filtered, routed, forwarded } = this.#destinations();
    return filtered.size === 0 || [filtered, routed, forwarded].some((keys) => keys.has(service));
  }

  /** Describes this client for each service that it may call. */
  *profiles(): Iterable<[ServiceKey, XdsClientProfile]> {
    const { id, version, hasIdentity = false } = this.client.node;
    const hasCallerName = this.client.service !== undefined;
    const { kind } = this.form;
    const minor = isEnvoy(kind) ? /^v?1\.(\d+)/.exec(version)?.[1] : undefined;
    const envoyMinor = minor === undefined ? undefined : Number(minor);
    const { filtered, routed, forwarded } = this.#destinations();
    const received = filtered.size === 0 ? this.#viewsOf("cluster").map(({ key }) => key) : [];
    for (const key of new Set([...filtered, ...routed, ...forwarded, ...received])) {
      const takesRoutes = routed.has(key);
      const isDirect = takesRoutes || filtered.has(key);
      const isForwarded = !isDirect && forwarded.has(key);
      const isUnconfirmed = isEnvoy(kind) && !isDirect && !isForwarded;
      yield [
        key,
        {
          id,
          kind,
          takesRoutes,
          isForwarded,
          isUnconfirmed,
          hasIdentity,
          hasCallerName,
          envoyMinor,
        },
      ];
    }
  }

  /** The listeners that Weir generates request a session filter for each of their services. Other listeners are unknown. */
  #destinations(): Record<"filtered" | "routed" | "forwarded", ReadonlySet<ServiceKey>> {
    const routes = this.#viewsOf("route");
    return {
      filtered: new Set(this.#viewsOf("filter").map(({ key }) => key)),
      routed: new Set(routes.map(({ key }) => key)),
      forwarded: new Set(routes.flatMap((view) => compiledRulesOf(view).rules?.others ?? [])),
    };
  }

  #viewsOf(type: XdsType): ServiceView[] {
    return [...(this.types.get(type)?.subscriptions.values() ?? [])].flatMap(
      ({ topic }) => topic.view ?? [],
    );
  }

  pump(): void {
    for (const type of this.types.values()) type.pump();
  }

  write(frame: Uint8Array): void {
    if (!this.#sink.send(frame)) this.isWritable = false;
  }

  writable(): void {
    this.isWritable = true;
    this.pump();
  }

  /**
   * Resends endpoints after a cluster update, because a client waits for them even if they are unchanged. The members
   * follow the list, because Envoy's new cluster sees a collection only after the list has named it.
   */
  sent(type: XdsType, clusters: ReadonlySet<string>): void {
    const members = this.types.get("member");
    if (type === "cluster") {
      this.#isWarming = true;
      if (members !== undefined) this.#awaitLists(clusters);
      this.types.get("endpoints")?.repeat(clusters);
    } else if (type === "endpoints") {
      const listed = [...clusters].filter((cluster) => this.#awaitingList.delete(cluster));
      if (listed.length > 0) members?.repeat(new Set(listed));
    }
  }

  /** Also forgets the clusters that no longer exist, because their lists will never be sent. */
  #awaitLists(clusters: ReadonlySet<string>): void {
    for (const cluster of clusters) this.#awaitingList.add(cluster);
    const gone = new Set(this.#awaitingList);
    for (const { topic } of this.types.get("cluster")?.subscriptions.values() ?? [])
      gone.delete(topic.cluster);
    for (const cluster of gone) this.#awaitingList.delete(cluster);
  }

  end(): void {
    this.#sink.end();
  }

  sendAway(): void {
    this.#isSentAway = true;
    this.#sink.sendAway();
  }

  closed(isByClient: boolean): void {
    this.isWritable = false;
    this.#context.closed(this);
    // A client that was told to reconnect keeps calling its endpoints, so drains treat this like a broken connection.
    for (const type of this.types.values()) type.close(isByClient && !this.#isSentAway);
  }
}
