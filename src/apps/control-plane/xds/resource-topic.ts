import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { XdsClientKind } from "../../../discovery/core/xds/client-kind.ts";
import type { RegistrationId } from "../../../shared/core/names.ts";
import type { XdsResource, XdsType } from "./core/resource.ts";
import type {
  EncodedXdsResponse,
  TopicUpdate,
  TopicUpdateEncoder,
  XdsClientForm,
  XdsTopic,
} from "./topic.ts";

export interface TopicContent {
  readonly resource: XdsResource;
  readonly keepsDraining?: readonly RegistrationId[];
  readonly sessionsAt?: readonly RegistrationId[];
  readonly isProvisional?: boolean;
}

export interface ResourceTopicOptions {
  readonly type: XdsType;
  readonly name: string;
  readonly view: ServiceView | undefined;
  readonly make: (client: XdsClientKind) => TopicContent;
  readonly answering: TopicUpdateEncoder;
  /** Returns a cache key of all inputs to the content. If omitted, every service change rebuilds the content. */
  readonly basis?: () => string;
}

/** A topic for a single xDS resource, which is always sent in full. */
export class ResourceTopic<Subscription> implements XdsTopic<Subscription> {
  readonly type: XdsType;
  readonly name: string;
  readonly view: ServiceView | undefined;
  readonly subscriptions = new Set<Subscription>();
  readonly #options: ResourceTopicOptions;
  /** Caches one update per kind of client. */
  readonly #updates = new Map<XdsClientKind, TopicUpdate>();
  readonly #answers = new Map<string, EncodedXdsResponse>();
  #madeFor: string | undefined;

  constructor(options: ResourceTopicOptions) {
    this.type = options.type;
    this.name = options.name;
    this.view = options.view;
    this.#options = options;
    this.#madeFor = options.basis?.();
  }

  get cluster(): string {
    return this.name;
  }

  update(kind: XdsClientKind, from: string): TopicUpdate {
    const update = this.#updates.get(kind) ?? this.#make(kind);
    return update.contentVersion === from ? { ...update, resources: [] } : update;
  }

  answer(form: XdsClientForm): EncodedXdsResponse {
    const key = `${form.kind} ${form.variant}`;
    return this.#answers.getOrInsertComputed(key, () =>
      this.#options.answering(this, this.update(form.kind, ""), form.variant),
    );
  }

  changed(): boolean {
    const basis = this.#options.basis?.();
    if (basis !== undefined && basis === this.#madeFor) return false;
    this.#madeFor = basis;
    this.#updates.clear();
    this.#answers.clear();
    return true;
  }

  #make(kind: XdsClientKind): TopicUpdate {
    const {
      resource,
      sessionsAt,
      keepsDraining = [],
      isProvisional = false,
    } = this.#options.make(kind);
    const { version: contentVersion } = resource;
    const flags = { keepsDraining, sessionsAt, isProvisional };
    const update = { contentVersion, resources: [resource], removed: [], ...flags };
    this.#updates.set(kind, update);
    return update;
  }
}
