import type { Balancing } from "../../../../core/balancing/balancing.ts";
import type { Protocol } from "../../../../core/model/instance.ts";
import type { ServiceKey } from "../../../../core/model/names.ts";
import type { ServiceRules } from "../../../../core/routing/service-rules.ts";
import type { XdsClientKind } from "../../../../core/xds/client-kind.ts";
import type { NamedPort } from "../../../../core/xds/resource-name.ts";
import type { EndpointGroup, GroupMember } from "./assignment.ts";
import type { ClusterTls } from "./cluster-tls.ts";

/**
 * `listener` names a route, `route` a cluster, and `cluster` its `endpoints`; these may name collections of one `member` for
 * each endpoint. `filter` is the session filter of a cluster, for listeners that Envoy reads from a file. Source: xDS, where
 * they are LDS, RDS, CDS, EDS, LEDS and ECDS.
 */
export const XDS_TYPES = ["listener", "route", "cluster", "endpoints", "member", "filter"] as const;

export type XdsType = (typeof XDS_TYPES)[number];

/** Where the clients of a service keep their sessions. */
export interface ServiceSession {
  readonly service: ServiceKey;
  /** `cookie:NAME` or `header:NAME`. */
  readonly field: string;
}

/** What a resource says, before it is encoded. */
export type XdsContent =
  | {
      readonly type: "listener" | "filter";
      readonly name: string;
      readonly session?: ServiceSession | undefined;
      /** A rule injects faults, which needs a filter. */
      readonly hasFaults?: boolean;
    }
  | {
      readonly type: "route";
      readonly name: string;
      readonly cluster: string;
      readonly hashOn?: string | undefined;
      readonly routing?:
        | {
            readonly rules: ServiceRules;
            readonly named: NamedPort;
            readonly client: XdsClientKind;
          }
        | undefined;
    }
  | {
      readonly type: "cluster";
      readonly name: string;
      readonly protocol: Protocol;
      /** Only what the client follows. */
      readonly balancing: Balancing;
      /** Another endpoint can take the requests of one that is ejected. */
      readonly hasSpare: boolean;
      readonly client: XdsClientKind;
      readonly tls?: ClusterTls;
    }
  | {
      readonly type: "endpoints";
      readonly name: string;
      readonly groups: readonly EndpointGroup[];
      /** The collection of a group's members; left out when the list has them itself. */
      readonly collectionOf?: ((group: EndpointGroup) => string) | undefined;
    }
  | { readonly type: "member"; readonly name: string; readonly member: GroupMember };

/** An encoded resource, shared by all clients that need this form of it. */
export interface XdsResource {
  readonly type: XdsType;
  readonly name: string;
  /** Equal when the content is, at every replica. */
  readonly version: string;
  /** The same as a number. */
  readonly hash: bigint;
  readonly body: Uint8Array;
}

/** One answer on a stream. */
export interface XdsUpdate {
  readonly type: XdsType;
  /** Names the answer in its acknowledgement; unique on a stream. */
  readonly nonce: string;
  readonly resources: readonly XdsResource[];
  /** Names of resources that do not exist; said only to clients that receive changes. */
  readonly removed: readonly string[];
}
