import type { ServiceView } from "../../../core/discovery/service-view.ts";
import type { RegistrationId } from "../../../core/model/names.ts";
import type { XdsClientKind } from "../../../core/xds/client-kind.ts";
import type { XdsResource, XdsType } from "./core/resource.ts";
import type { XdsVariant } from "./ports/xds-service.ts";

/** Streams of one form get the same bytes. */
export interface XdsForm {
  readonly kind: XdsClientKind;
  readonly variant: XdsVariant;
}

/** An answer on its way. Many streams share one. */
export interface XdsAnswer {
  readonly nonce: string;
  readonly frame: Uint8Array;
  /** What it is about: names that clients asked for. */
  readonly names: readonly string[];
}

/** What a client needs to have the present content. */
export interface TopicUpdate {
  /** Names that content. */
  readonly contentVersion: string;
  readonly resources: readonly XdsResource[];
  /** Names of resources that are gone. */
  readonly removed: readonly string[];
  /** Endpoints that drain are listed, because there are no others. */
  readonly keepsDraining: boolean;
  /** Processes that drain, and are listed for their sessions. */
  readonly sessionsAt?: readonly RegistrationId[] | undefined;
  /** An address is being looked up, and there is none yet. */
  readonly isProvisional: boolean;
}

/** Something that clients ask for by one name, with the streams that follow it. */
export interface Topic<Subscription> {
  readonly type: XdsType;
  readonly name: string;
  /** The cluster that it belongs to. */
  readonly cluster: string;
  /** The service that it tells of; `undefined` for what never changes. */
  readonly view: ServiceView | undefined;
  readonly subscriptions: Set<Subscription>;
  /**
   * @param from the content that the client has; `""` for none
   * @param held versions of resources that it has from an earlier stream, by name
   * @returns `undefined` when too much has changed since: the client has to begin anew
   */
  update(
    kind: XdsClientKind,
    from: string,
    held?: ReadonlyMap<string, string>,
  ): TopicUpdate | undefined;
  /** The message with that update alone, the same for all streams of a form. */
  answer(form: XdsForm, from: string): XdsAnswer | undefined;
  /** The service changed. @returns whether that can concern this topic */
  changed(): boolean;
}

/** Encodes an update for one form of the protocol. */
export type Answering = (
  topic: Pick<Topic<unknown>, "type" | "name">,
  update: TopicUpdate,
  variant: XdsVariant,
) => XdsAnswer;
