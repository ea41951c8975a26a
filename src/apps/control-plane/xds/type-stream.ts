import { MeshError } from "../../../core/model/mesh-error.ts";
import type { ServiceKey } from "../../../core/model/names.ts";
import { invalidArgument } from "../../../core/model/violations.ts";
import type { Clock } from "../../../ports/clock.ts";
import type { FollowedServices } from "../../../ports/follower.ts";
import { byCollection } from "./core/collection-name.ts";
import type { XdsType } from "./core/resource.ts";
import type { LoadReports } from "./load-reports.ts";
import type { LostClients } from "./lost-clients.ts";
import type { XdsNode, XdsRequest, XdsVariant } from "./ports/xds-service.ts";
import type { SharedLists } from "./shared-lists.ts";
import { type SubscriptionOwner, XdsSubscription } from "./subscription.ts";
import type { Topic, TopicUpdate, XdsAnswer, XdsForm } from "./topic.ts";
import type { Refusal, Topics } from "./topics.ts";

/** Far more than a client needs; a proxy that needs more asks for all. */
const MAX_NAMES = 10_000;

/** A namespace, a service and a port. */
const MAX_NAME_LENGTH = 320;

/** Far below what a client takes as one message. A single resource may be larger. */
const MAX_ANSWER_BYTES = 1024 * 1024;

const WILDCARD = "*";

/** Shared by all streams. */
export interface XdsContext {
  readonly clock: Clock;
  readonly discovery: Pick<FollowedServices, "isComplete" | "progressed">;
  readonly lists: SharedLists;
  readonly topics: Topics;
  readonly loads: LoadReports;
  readonly lost: LostClients;
  /** Those that follow every cluster, also of services to come. */
  readonly wildcards: Set<TypeStream>;
}

/** The stream that carries this type, and others. */
export interface CarryingStream {
  readonly agentId: string;
  readonly form: XdsForm;
  readonly client: XdsClient;
  /** A new client has waited long enough for a replica that just started. */
  readonly hasWaited: boolean;
  mayAnswer(type: XdsType): boolean;
  whyNotConfigured(): string;
  write(frame: Uint8Array): void;
  /** Called after each answer with the clusters that it was about. */
  sent(type: XdsType, clusters: ReadonlySet<string>): void;
  end(): void;
}

export interface XdsClient {
  readonly node: XdsNode;
  readonly variant: XdsVariant;
  /** `host:port` of its connection. */
  readonly peer: string;
  readonly refusal: Refusal;
}

/** What an answer tells of one topic. */
interface Part {
  readonly topic: Topic<XdsSubscription>;
  /** The content that the client had before. */
  readonly from: string;
  readonly update: TopicUpdate;
  /** Other clients with the same content get the same. */
  readonly isShared: boolean;
}

/**
 * What a stream follows of one type of resource. One answer is out at a time: what changes until it is acknowledged
 * follows in the next one.
 */
export class TypeStream implements SubscriptionOwner {
  readonly type: XdsType;
  readonly subscriptions = new Map<string, XdsSubscription>();
  /** Why the client refused its last answer; `""` when it did not. */
  rejection = "";
  readonly #stream: CarryingStream;
  readonly #context: XdsContext;
  /** Of listeners and clusters this form of the protocol always lists all: what is left out is gone. */
  readonly #listsAll: boolean;
  /** The client holds resources of an earlier stream: those of its first request. */
  #isReturning: boolean;
  /** Their versions by name, until they are followed again; known in the delta form only. */
  readonly #held: Map<string, string>;
  /** The same, by the collection that they are members of. */
  readonly #heldIn: Map<string, Map<string, string>> | undefined;
  /** Follows every resource of the type, also those to come. */
  #isWildcard = false;
  /** Names that it asked for beside all: each keeps its answer. */
  #named: Set<string> | undefined;
  /** It asked for all, and an empty list is an answer, too. */
  #owesList = false;
  /** Those that may need an answer. */
  readonly #due = new Set<XdsSubscription>();
  #awaiting: XdsAnswer | undefined;
  #lastNonce = "";

  /** @param first its first request for this type */
  constructor(stream: CarryingStream, context: XdsContext, first: XdsRequest) {
    this.type = first.type;
    this.#stream = stream;
    this.#context = context;
    this.#listsAll =
      first.names !== undefined && (first.type === "listener" || first.type === "cluster");
    this.#isReturning = first.isReturning;
    this.#held = new Map(first.type === "member" ? [] : first.held);
    if (first.type === "member" && first.held.size > 0) this.#heldIn = byCollection(first.held);
    // Later an empty list says that it wants nothing any more.
    if ((first.names ?? first.subscribe).length === 0) this.#followAll();
  }

  get agentId(): string {
    return this.#stream.agentId;
  }

  get tellsEndpoints(): boolean {
    return this.type === (this.#stream.form.kind === "envoy-delta" ? "member" : "endpoints");
  }

  get isUpToDate(): boolean {
    return this.#awaiting === undefined && this.#due.size === 0;
  }

  whyNotConfigured(): string {
    return this.#stream.whyNotConfigured();
  }

  wasIdleSince(cluster: string, sinceMs: number): boolean {
    return this.#context.loads.wasIdleSince(this.#stream.client.peer, cluster, sinceMs);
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
    // What it asks for later is new to it.
    if (!this.#isWildcard) this.#isReturning = false;
    this.pump();
  }

  /** A service that is new. */
  appeared(name: string, service: ServiceKey): void {
    if (this.subscriptions.has(name) || this.#stream.client.refusal(service) !== undefined) return;
    this.#follow(name);
    this.pump();
  }

  /** A service that is forgotten. */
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

  /** Sends again what belongs to these clusters, although the client has it. */
  repeat(clusters: ReadonlySet<string>): void {
    for (const subscription of this.subscriptions.values()) {
      if (clusters.has(subscription.topic.cluster)) this.#renew(subscription);
    }
    this.pump();
  }

  /** Sends what is due, as far as the client can take it. */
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

  /** @returns what the client needs now; `undefined` when it has it, or has to wait */
  #next(subscription: XdsSubscription): Part | undefined {
    const { topic, contentVersion: from } = subscription;
    const held = from === "" ? this.#heldIn?.get(topic.name) : undefined;
    const update = topic.update(this.#stream.form.kind, from, held);
    if (update === undefined) {
      this.#due.delete(subscription);
      // It tells what it has when it connects again.
      this.#stream.end();
      return undefined;
    }
    if (!this.#isKnown(subscription, update.isProvisional)) return undefined;
    this.#due.delete(subscription);
    this.#heldIn?.delete(topic.name);
    if (subscription.sending(update)) return { topic, from, update, isShared: held === undefined };
    this.#applied(subscription);
    return undefined;
  }

  /** @param isByClient see `LostClients.add` */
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

  /** Most answers tell of one service, and are the same for all clients of a kind. */
  #topicAnswer([only, ...others]: readonly Part[]): XdsAnswer | undefined {
    if (only === undefined || others.length > 0 || this.#listsAll || this.#owesList) {
      return undefined;
    }
    const answer = only.isShared ? only.topic.answer(this.#stream.form, only.from) : undefined;
    // A request that still acknowledges the former one must not count for this one.
    return answer?.nonce === this.#lastNonce ? undefined : answer;
  }

  #listAnswer(parts: readonly Part[]): XdsAnswer {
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

  /** Names that the client holds from an earlier stream, and that do not exist any more. */
  #takeGone(): string[] {
    const gone = [...this.#held.keys()];
    this.#held.clear();
    return gone;
  }

  /** What a list of all leaves out, the client drops: this replica may not know all yet. */
  get #mustWait(): boolean {
    return this.#isWildcard && this.#isReturning && !this.#context.discovery.isComplete;
  }

  /**
   * Whether the client should be told what this replica knows of the service. One that just started may know too little:
   * a client that has a list keeps it meanwhile, and one that has none waits a moment rather than fail.
   */
  #isKnown(subscription: XdsSubscription, isProvisional = false): boolean {
    const { topic, sentVersion, isReturning } = subscription;
    if (!this.tellsEndpoints || topic.view === undefined || sentVersion >= 0) return true;
    if (isProvisional) return false;
    if (this.#context.discovery.isComplete) return true;
    return !isReturning && (topic.view.size > 0 || this.#stream.hasWaited);
  }

  #answered({ names }: XdsAnswer, rejection: string): void {
    this.#awaiting = undefined;
    this.rejection = rejection;
    const refused = rejection === "" ? [] : names.filter((name) => isNamed(name, rejection));
    for (const name of names) {
      const subscription = this.subscriptions.get(name);
      if (subscription === undefined) continue;
      // A client uses the good resources of an answer that it refuses.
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

  /** @param names all that the client wants now */
  #want(names: readonly string[]): void {
    const { subscriptions } = this;
    if (this.#isWildcard && names.length === 0) return;
    // Most requests only acknowledge.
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
    // A client that asks again wants an answer, whatever it has.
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
    const topic = this.#context.topics.find(this.type, name, this.#stream.client.refusal);
    const subscription = new XdsSubscription(this, topic, this.#isReturning);
    subscription.contentVersion = this.#held.get(name) ?? "";
    this.#held.delete(name);
    topic.subscriptions.add(subscription);
    // The same string for all streams, and not what this one sent.
    this.subscriptions.set(topic.name, subscription);
    this.#due.add(subscription);
  }

  #renew(subscription: XdsSubscription): void {
    subscription.contentVersion = "";
    this.#due.add(subscription);
  }

  #leave(subscription: XdsSubscription, isByClient: boolean): void {
    const { topic } = subscription;
    topic.subscriptions.delete(subscription);
    this.#context.lost.add(subscription, isByClient, this.nowMs());
    this.#context.topics.left(topic);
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

/** Whether a text names this resource, and not one whose name contains it. */
function isNamed(name: string, text: string): boolean {
  for (let at = text.indexOf(name); at >= 0; at = text.indexOf(name, at + 1)) {
    const around = `${text[at - 1] ?? " "}${text[at + name.length] ?? " "}`;
    if (!/[-a-z0-9/]/i.test(around)) return true;
  }
  return false;
}
