import type { EarlierCallsState } from "../../../discovery/core/drain-state/applied-versions.ts";
import type { ReaderPlace } from "../../../discovery/core/reader-places.ts";
import type { DiscoveryForFollowers } from "../../../discovery/follower.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { groupVersionsByCollection, needsAlternateNames } from "./core/collection-name.ts";
import type { XdsType } from "./core/resource.ts";
import type { LoadReports } from "./load-reports.ts";
import type { DepartedClients } from "./lost-clients.ts";
import type { ListResponseCache } from "./shared-lists.ts";
import { type SubscriptionOwner, XdsSubscription } from "./subscription.ts";
import type { EncodedXdsResponse, TopicUpdate, XdsClientForm, XdsTopic } from "./topic.ts";
import type { WatchRefusalCheck, XdsTopics } from "./topics.ts";
import type { XdsNode, XdsRequest, XdsVariant } from "./xds-service.ts";

/** The limit on subscribed names per type. A proxy that needs more uses a wildcard subscription. */
const MAX_NAMES = 10_000;

/** Long enough for a namespace, a service and a port. */
const MAX_NAME_LENGTH = 320;

/** A soft limit, far below clients' maximum message size. A single resource may exceed it. */
const MAX_ANSWER_BYTES = 1024 * 1024;

const WILDCARD = "*";

export interface XdsContext {
  readonly clock: Clock;
  readonly discovery: Pick<DiscoveryForFollowers, "knowledge" | "progressed">;
  readonly lists: ListResponseCache;
  readonly topics: XdsTopics;
  readonly loads: LoadReports;
  readonly lost: DepartedClients;
  /** The streams with a wildcard subscription to all clusters, including those of future services. */
  readonly wildcards: Set<ResourceTypeStream>;
}

/** The ADS stream that multiplexes the streams of all resource types. */
export interface ParentXdsStream {
  readonly agentId: string;
  readonly form: XdsClientForm;
  readonly client: XdsClient;
  /** Whether a new client has waited the maximum time for a just-started replica to become complete. */
  readonly hasWaited: boolean;
  readonly types: ReadonlyMap<XdsType, ResourceTypeStream>;
  mayAnswer(type: XdsType): boolean;
  whyNotConfigured(): string;
  reportedCalls(topic: XdsTopic<XdsSubscription>, sinceMs: number): EarlierCallsState;
  write(frame: Uint8Array): void;
  /** Called after each response, with the clusters that the response covered. */
  sent(type: XdsType, clusters: ReadonlySet<string>): void;
  end(): void;
}

export interface XdsClient {
  readonly node: XdsNode;
  readonly variant: XdsVariant;
  /** The remote `host:port`. */
  readonly peer: string;
  readonly place: ReaderPlace;
  readonly refusal: WatchRefusalCheck;
  /** The service whose identity the client showed to the control plane. */
  readonly service?: ServiceKey | undefined;
}

/** The part of a response that updates one xDS resource or collection. */
interface Part {
  readonly topic: XdsTopic<XdsSubscription>;
  /** The client's content version before this update. */
  readonly from: string;
  readonly update: TopicUpdate;
  /** Whether other clients at the same content version get the same update. */
  readonly isShared: boolean;
}

/**
 * An xDS stream's subscriptions to one resource type. Only one response is in flight at a time. Changes that occur
 * before the client acknowledges it go into the next response.
 */
export class ResourceTypeStream implements SubscriptionOwner {
  readonly type: XdsType;
  readonly subscriptions = new Map<string, XdsSubscription>();
  /** The client's reason for rejecting the last response; `""` if it was not rejected. */
  rejection = "";
  readonly #stream: ParentXdsStream;
  readonly #context: XdsContext;
  /** Whether each response must list all resources, as for state-of-the-world listeners and clusters. */
  readonly #listsAll: boolean;
  /** Whether the client still has the resources that its first request names, because an earlier stream sent them. */
  #isReturning: boolean;
  /** Delta xDS only: the resource versions from the client's earlier stream, by name. Kept until it resubscribes. */
  readonly #held: Map<string, string>;
  /** The resource versions that the client has from an earlier stream, by collection and member name. */
  readonly #heldIn: Map<string, Map<string, string>> | undefined;
  /** Whether the client subscribes to every resource of the type, including future ones. */
  #isWildcard = false;
  /** The clusters that the client subscribed to by name. They stay subscribed when their service is removed. */
  #named: Set<string> | undefined;
  /** Whether a wildcard subscription needs a response, even if the list is empty. */
  #owesList = false;
  /** The subscriptions that may need a response. */
  readonly #due = new Set<XdsSubscription>();
  #awaiting: EncodedXdsResponse | undefined;
  #lastNonce = "";

  /** @param first the client's first request for this type */
  constructor(stream: ParentXdsStream, context: XdsContext, first: XdsRequest) {
    this.type = first.type;
    this.#stream = stream;
    this.#context = context;
    this.#listsAll =
      first.names !== undefined && (first.type === "listener" || first.type === "cluster");
    this.#isReturning = first.isReturning;
    this.#held = new Map(first.type === "member" ? [] : first.held);
    if (first.type === "member" && first.held.size > 0)
      this.#heldIn = groupVersionsByCollection(first.held);
    // An empty name list is a wildcard only in the first request. In later requests it unsubscribes.
    if ((first.names ?? first.subscribe).length === 0) this.#followAll();
  }

  get agentId(): string {
    return this.#stream.agentId;
  }

  get tellsEndpoints(): boolean {
    return this.type === (this.#stream.form.kind === "envoy-delta" ? "member" : "endpoints");
  }

  get #listsCollections(): boolean {
    return this.type === "endpoints" && !this.tellsEndpoints;
  }

  get isUpToDate(): boolean {
    return this.#awaiting === undefined && this.#due.size === 0;
  }

  whyNotConfigured(): string {
    return this.#stream.whyNotConfigured();
  }

  reportedCalls(topic: XdsTopic<XdsSubscription>, sinceMs: number): EarlierCallsState {
    return this.#stream.reportedCalls(topic, sinceMs);
  }

  nowMs(): number {
    return this.#context.clock.nowMs();
  }

  request({ nonce, rejection, names, subscribe, unsubscribe }: XdsRequest): void {
    if (nonce !== "" && nonce === this.#awaiting?.nonce) {
      this.#answered(this.#awaiting, rejection);
    }
    if (names !== undefined) this.#want(names);
    for (const name of subscribe) this.#subscribe(name);
    for (const name of unsubscribe) this.#unsubscribe(name);
    // A reconnected client has cached copies only of the resources that it named in its first request.
    if (!this.#isWildcard) this.#isReturning = false;
    this.pump();
  }

  appeared(name: string, service: ServiceKey): void {
    if (this.subscriptions.has(name) || this.#stream.client.refusal(service) !== undefined) return;
    this.#follow(name);
    this.pump();
  }

  disappeared(name: string): void {
    const subscription = this.subscriptions.get(name);
    if (subscription === undefined || this.#named?.has(name)) return;
    this.#remove(name, subscription);
    this.#held.set(name, "");
    this.#owesList = true;
    this.pump();
  }

  offer(subscription: XdsSubscription): void {
    this.#due.add(subscription);
    this.pump();
  }

  /** Resends the resources of these clusters, even if the client already has them. */
  repeat(clusters: ReadonlySet<string>): void {
    for (const subscription of this.subscriptions.values()) {
      if (clusters.has(subscription.topic.cluster)) this.#renew(subscription);
    }
    this.pump();
  }

  pump(): void {
    if (this.#awaiting || !this.#stream.mayAnswer(this.type) || this.#mustWait) return;
    const parts: Part[] = [];
    let bytes = 0;
    for (const subscription of this.#due) {
      if (bytes > MAX_ANSWER_BYTES && !this.#listsAll) break;
      const part = this.#next(subscription);
      if (part === undefined) continue;
      parts.push(part);
      for (const { body } of part.update.resources) bytes += body.length;
    }
    if (parts.length > 0 || this.#owesList) this.#send(parts);
  }

  /** @returns the update to send, or `undefined` if the client is up to date or must wait */
  #next(subscription: XdsSubscription): Part | undefined {
    const { topic, contentVersion: from } = subscription;
    const held = from === "" ? this.#heldIn?.get(topic.name) : undefined;
    const update = topic.update(this.#stream.form.kind, from, held);
    if (update === undefined) {
      this.#due.delete(subscription);
      // The client is too far behind. End the stream, so that the client reconnects and reports its versions.
      this.#stream.end();
      return undefined;
    }
    if (!this.#isKnown(subscription, update.isProvisional)) return undefined;
    this.#due.delete(subscription);
    this.#heldIn?.delete(topic.name);
    if (subscription.recordSent(update))
      return { topic, from, update, isShared: held === undefined };
    this.#applied(subscription);
    return undefined;
  }

  /** @param isByClient true if the client ended the stream; false if its connection broke */
  close(isByClient: boolean): void {
    this.#context.wildcards.delete(this);
    for (const subscription of this.subscriptions.values()) this.#leave(subscription, isByClient);
  }

  #send(parts: readonly Part[]): void {
    const answer = this.#topicAnswer(parts) ?? this.#listAnswer(parts);
    this.#owesList = false;
    this.#awaiting = answer;
    this.#lastNonce = answer.nonce;
    this.#stream.write(answer.frame);
    const clusters = new Set(parts.map(({ topic }) => topic.cluster));
    if (clusters.size > 0) this.#stream.sent(this.type, clusters);
  }

  /** Returns a response that streams can share if only one resource or collection changed, or else `undefined`. */
  #topicAnswer([only, ...others]: readonly Part[]): EncodedXdsResponse | undefined {
    if (only === undefined || others.length > 0 || this.#listsAll || this.#owesList) {
      return undefined;
    }
    const answer = only.isShared ? only.topic.answer(this.#stream.form, only.from) : undefined;
    // Never repeat a nonce: a late acknowledgement of the previous response would count for this response.
    return answer?.nonce === this.#lastNonce ? undefined : answer;
  }

  #listAnswer(parts: readonly Part[]): EncodedXdsResponse {
    const { form } = this.#stream;
    const all = [...this.subscriptions.values()].map(({ topic }) => topic);
    const topics = this.#listsAll ? all : parts.map(({ topic }) => topic);
    const updates = this.#listsAll
      ? all.map((topic) => topic.update(form.kind, ""))
      : parts.map(({ update }) => update);
    const gone = this.#owesList ? this.#takeGone() : [];
    const list = {
      type: this.type,
      names: topics.map(({ name }) => name),
      resources: updates.flatMap((update) => update?.resources ?? []),
      removed: [...gone, ...updates.flatMap((update) => update?.removed ?? [])],
    };
    return this.#context.lists.answer(list, form, this.#lastNonce);
  }

  /** Returns and clears the names that the client still holds but that no longer exist. */
  #takeGone(): string[] {
    const gone = [...this.#held.keys()];
    this.#held.clear();
    return gone;
  }

  /** Whether a wildcard response must wait until the replica is complete. A partial list would remove resources. */
  get #mustWait(): boolean {
    return (
      this.#isWildcard && this.#isReturning && !this.#context.discovery.knowledge.canDenyExistence
    );
  }

  /**
   * Whether this replica knows enough about the service to respond. A just-started replica may lack instances, so a
   * reconnecting client keeps its old list, and a new client waits briefly rather than failing.
   */
  #isKnown(subscription: XdsSubscription, isProvisional = false): boolean {
    const { topic, sentVersion, isReturning } = subscription;
    const canRemove = this.tellsEndpoints || (this.#listsCollections && isReturning);
    if (!canRemove || topic.view === undefined || sentVersion >= 0) return true;
    // The first response for a collection can only add members, unless the client has reported those that it holds.
    if (this.#listOf(topic) !== undefined && !this.#heldIn?.has(topic.name)) return true;
    if (isProvisional) return false;
    if (this.#context.discovery.knowledge.canDenyExistence) return true;
    return !isReturning && (topic.view.size > 0 || this.#stream.hasWaited);
  }

  #answered({ names }: EncodedXdsResponse, rejection: string): void {
    this.#awaiting = undefined;
    this.rejection = rejection;
    const refused = rejection === "" ? [] : names.filter((name) => isNamed(name, rejection));
    for (const name of names) {
      const subscription = this.subscriptions.get(name);
      if (subscription === undefined) continue;
      // A client still applies the valid resources of a response that it rejects.
      const isRefused = rejection !== "" && (refused.length === 0 || refused.includes(name));
      if (isRefused) subscription.contentVersion = "";
      else this.#applied(subscription);
    }
  }

  #applied(subscription: XdsSubscription): void {
    subscription.acknowledged(this.nowMs());
    const { view } = subscription.topic;
    if (view !== undefined) this.#context.discovery.progressed(view.key);
  }

  #want(names: readonly string[]): void {
    const { subscriptions } = this;
    if (this.#isWildcard && names.length === 0) return;
    // Fast path: most requests are acknowledgements with unchanged names.
    if (names.length === subscriptions.size && names.every((name) => subscriptions.has(name)))
      return;
    const wanted = new Set(names);
    if (!wanted.has(WILDCARD)) this.#stopFollowingAll();
    for (const name of [...subscriptions.keys()]) if (!wanted.has(name)) this.#unsubscribe(name);
    for (const name of wanted) if (!subscriptions.has(name)) this.#subscribe(name);
  }

  #subscribe(name: string): void {
    const known = this.subscriptions.get(name);
    if (name === WILDCARD) this.#followAll();
    // A client that resubscribes expects a response, even if it is up to date.
    else if (known !== undefined) this.#renew(known);
    else {
      this.#check(name);
      this.#follow(name);
    }
    if (this.type === "cluster") this.#named = (this.#named ?? new Set<string>()).add(name);
  }

  #unsubscribe(name: string): void {
    if (name === WILDCARD) this.#stopFollowingAll();
    const subscription = this.subscriptions.get(name);
    this.#named?.delete(name);
    if (subscription !== undefined && !this.#isWildcard) this.#remove(name, subscription);
  }

  #remove(name: string, subscription: XdsSubscription): void {
    this.subscriptions.delete(name);
    this.#due.delete(subscription);
    this.#leave(subscription, true);
  }

  #followAll(): void {
    if (this.#isWildcard) return;
    this.#isWildcard = true;
    this.#owesList = true;
    if (this.type === "cluster") this.#context.wildcards.add(this);
    for (const name of this.#context.topics.all(this.type, this.#stream.client.refusal)) {
      if (!this.subscriptions.has(name)) this.#follow(name);
    }
  }

  #stopFollowingAll(): void {
    this.#isWildcard = false;
    this.#context.wildcards.delete(this);
  }

  #follow(name: string): void {
    const { refusal, node, place, service } = this.#stream.client;
    const isAlternate = this.#listsCollections && needsAlternateNames(this.#held.get(name));
    const topic = this.#context.topics.find(
      this.type,
      name,
      refusal,
      place,
      node.namespace,
      isAlternate,
      service,
    );
    const subscription = new XdsSubscription(this, topic, this.#isReturning, this.#listOf(topic));
    subscription.contentVersion = this.#held.get(name) ?? "";
    this.#held.delete(name);
    topic.subscriptions.add(subscription);
    // Key by the topic's name string, which all streams share, rather than by this request's copy.
    this.subscriptions.set(topic.name, subscription);
    this.#due.add(subscription);
  }

  /** Returns the subscription to the endpoint list that refers to a collection. */
  #listOf({ type, cluster }: XdsTopic<XdsSubscription>): XdsSubscription | undefined {
    return type === "member"
      ? this.#stream.types.get("endpoints")?.subscriptions.get(cluster)
      : undefined;
  }

  #renew(subscription: XdsSubscription): void {
    subscription.contentVersion = "";
    this.#due.add(subscription);
  }

  #leave(subscription: XdsSubscription, isByClient: boolean): void {
    const { topic } = subscription;
    topic.subscriptions.delete(subscription);
    this.#context.lost.add(subscription, isByClient, this.nowMs());
    this.#context.topics.releaseIfUnused(topic);
    if (topic.view !== undefined) this.#context.discovery.progressed(topic.view.key);
  }

  #check(name: string): void {
    if (name.length > MAX_NAME_LENGTH) {
      const description = `a name has at most ${MAX_NAME_LENGTH} characters`;
      throw invalidArgument([{ field: "resource_names", description }]);
    }
    if (this.subscriptions.size < MAX_NAMES) return;
    const description = `a stream may ask for ${MAX_NAMES} names of a type`;
    throw new MeshError("LIMIT_REACHED", `${description}; ask for all (*) instead`, {
      quota: { subject: "xds-names", description },
    });
  }
}

/** Whether `text` contains `name` as a whole name, not as part of a longer name. */
function isNamed(name: string, text: string): boolean {
  for (let at = text.indexOf(name); at >= 0; at = text.indexOf(name, at + 1)) {
    const around = `${text[at - 1] ?? " "}${text[at + name.length] ?? " "}`;
    if (!/[-a-z0-9/]/i.test(around)) return true;
  }
  return false;
}
