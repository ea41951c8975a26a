import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { XdsClientKind } from "../../../discovery/core/xds/client-kind.ts";
import type { RegistrationId } from "../../../shared/core/names.ts";
import type { XdsResource, XdsType } from "./core/resource.ts";
import type { XdsVariant } from "./xds-service.ts";

/** A client kind and protocol variant. Streams that agree in both receive identical bytes. */
export interface XdsClientForm {
  readonly kind: XdsClientKind;
  readonly variant: XdsVariant;
}

/** An encoded xDS response, which many streams may share. */
export interface EncodedXdsResponse {
  readonly nonce: string;
  readonly frame: Uint8Array;
  /** The subscribed names that the response covers. */
  readonly names: readonly string[];
}

/** The changes that bring a client up to date with a topic. */
export interface TopicUpdate {
  /** The version of the content after this update. */
  readonly contentVersion: string;
  readonly resources: readonly XdsResource[];
  /** The names of removed resources. */
  readonly removed: readonly string[];
  /** The draining registrations that are listed because no others exist. */
  readonly keepsDraining: readonly RegistrationId[];
  /** The draining registrations that stay listed to serve their sticky sessions. */
  readonly sessionsAt?: readonly RegistrationId[] | undefined;
  /** Whether the endpoint list is empty while a host name lookup is pending. */
  readonly isProvisional: boolean;
}

/** A named xDS resource or collection, with its subscriptions. */
export interface XdsTopic<Subscription> {
  readonly type: XdsType;
  readonly name: string;
  readonly cluster: string;
  /** The service that the topic describes; `undefined` for a topic that never changes. */
  readonly view: ServiceView | undefined;
  readonly subscriptions: Set<Subscription>;
  /**
   * @param from the client's content version; `""` for none
   * @param held the resource versions that the client holds from an earlier stream, by name
   * @returns `undefined` if too much has changed since `from`, so the client must start over
   */
  update(
    kind: XdsClientKind,
    from: string,
    held?: ReadonlyMap<string, string>,
  ): TopicUpdate | undefined;
  /** Returns a response with only this topic's update, shared by all streams of the same form. */
  answer(form: XdsClientForm, from: string): EncodedXdsResponse | undefined;
  /** Called when the service changes. @returns whether the change may affect this topic */
  changed(): boolean;
}

export type TopicUpdateEncoder = (
  topic: Pick<XdsTopic<unknown>, "type" | "name">,
  update: TopicUpdate,
  variant: XdsVariant,
) => EncodedXdsResponse;
