import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { XdsClientKind } from "../../../discovery/core/xds/client-kind.ts";
import type { RegistrationId } from "../../../shared/core/names.ts";
import type { GroupMember } from "./core/assignment.ts";
import { memberName } from "./core/collection-name.ts";
import { type MemberChanges, MemberLog } from "./core/member-log.ts";
import type { XdsResource } from "./core/resource.ts";
import type {
  EncodedXdsResponse,
  TopicUpdate,
  TopicUpdateEncoder,
  XdsClientForm,
  XdsTopic,
} from "./topic.ts";

export interface CollectionContent {
  readonly members: readonly GroupMember[];
  readonly keepsDraining: readonly RegistrationId[];
  readonly sessionsAt: readonly RegistrationId[];
}

export interface CollectionTopicOptions {
  readonly name: string;
  readonly cluster: string;
  readonly view: ServiceView;
  readonly make: () => CollectionContent;
  readonly encode: (name: string, member: GroupMember) => XdsResource;
  readonly answering: TopicUpdateEncoder;
}

/** An xDS endpoint collection. Only changed members are sent, so a large collection does not need large updates. */
export class CollectionTopic<Subscription> implements XdsTopic<Subscription> {
  readonly type = "member";
  readonly name: string;
  readonly cluster: string;
  readonly view: ServiceView;
  readonly subscriptions = new Set<Subscription>();
  readonly #options: CollectionTopicOptions;
  readonly #log = new MemberLog();
  /** The inputs of each member's encoding, by member name. Used to skip encoding unchanged members. */
  #encodedFrom = new Map<string, string>();
  #drains: Omit<CollectionContent, "members"> = { keepsDraining: [], sessionsAt: [] };
  #isMade = false;
  readonly #answers = new Map<string, EncodedXdsResponse>();

  constructor(options: CollectionTopicOptions) {
    this.name = options.name;
    this.cluster = options.cluster;
    this.view = options.view;
    this.#options = options;
  }

  update(
    _kind: XdsClientKind,
    from: string,
    held: ReadonlyMap<string, string> = NOTHING,
  ): TopicUpdate | undefined {
    if (!this.#isMade) this.#make();
    const changes = from === "" ? this.#log.comparedWith(held) : this.#log.since(Number(from));
    return changes && this.#updateOf(changes);
  }

  answer(form: XdsClientForm, from: string): EncodedXdsResponse | undefined {
    const known = this.#answers.get(from);
    if (known !== undefined) return known;
    const update = this.update(form.kind, from);
    if (update === undefined) return undefined;
    const answer = this.#options.answering(this, update, form.variant);
    this.#answers.set(from, answer);
    return answer;
  }

  changed(): boolean {
    this.#isMade = false;
    this.#answers.clear();
    return true;
  }

  #make(): void {
    const { members, ...drains } = this.#options.make();
    const encodedFrom = new Map<string, string>();
    const resources = new Map<string, XdsResource>();
    for (const member of members) {
      const name = memberName(this.name, member.id);
      const basis = `${member.address.value} ${member.port} ${member.weight} ${member.isForSessions} ${member.isMarked} ${member.isImportedTls}`;
      const known = this.#encodedFrom.get(name) === basis ? this.#log.get(name) : undefined;
      encodedFrom.set(name, basis);
      resources.set(name, known ?? this.#options.encode(name, member));
    }
    this.#encodedFrom = encodedFrom;
    this.#log.update(resources);
    this.#drains = drains;
    this.#isMade = true;
  }

  #updateOf({ changed, removed }: MemberChanges): TopicUpdate {
    const contentVersion = String(this.#log.version);
    const flags = { ...this.#drains, isProvisional: false };
    return { contentVersion, resources: changed, removed, ...flags };
  }
}

const NOTHING: ReadonlyMap<string, string> = new Map();
