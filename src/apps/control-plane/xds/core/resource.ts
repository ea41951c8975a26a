import type { BalancingConfig } from "../../../../balancing/core/balancing.ts";
import type { XdsClientKind } from "../../../../discovery/core/xds/client-kind.ts";
import type { ServiceRules } from "../../../../routing/core/service-rules.ts";
import type { XdsResourceName } from "../../../../routing/core/xds-resource-name.ts";
import type { Protocol } from "../../../../shared/core/instance.ts";
import type { ServiceKey } from "../../../../shared/core/names.ts";
import type { EndpointGroup, GroupMember } from "./assignment.ts";
import type { ClusterTls } from "./cluster-tls.ts";

/**
 * The xDS resource types: LDS, RDS, CDS, EDS, LEDS and ECDS. A `listener` references a route, a `route` a cluster, and
 * a `cluster` its `endpoints`, which may reference collections with one `member` per endpoint. `filter` is a cluster's
 * session filter, for listeners that Envoy reads from a file.
 */
export const XDS_TYPES = ["listener", "route", "cluster", "endpoints", "member", "filter"] as const;

export type XdsType = (typeof XDS_TYPES)[number];

/** The cookie or header in which a service's clients carry their session. */
export interface ServiceSession {
  readonly service: ServiceKey;
  /** Where requests carry the session: `cookie:NAME` or `header:NAME`. */
  readonly field: string;
}

export type XdsContent =
  | {
      readonly type: "listener" | "filter";
      readonly name: string;
      readonly session?: ServiceSession | undefined;
      /** Whether a rule injects faults, which requires the fault filter. */
      readonly hasFaults?: boolean;
    }
  | {
      readonly type: "route";
      readonly name: string;
      readonly cluster: string;
      readonly client: XdsClientKind;
      readonly hashOn?: string | undefined;
      readonly routing?:
        | {
            readonly rules: ServiceRules;
            readonly named: XdsResourceName;
            readonly caller: ServiceKey | undefined;
          }
        | undefined;
    }
  | {
      readonly type: "cluster";
      readonly name: string;
      readonly protocol: Protocol;
      /** Contains only the balancing settings that the client supports. */
      readonly balancing: BalancingConfig;
      /** Whether another endpoint can receive the requests of an ejected endpoint. */
      readonly hasSpare: boolean;
      readonly hasBackups?: boolean;
      /** `false` if the service's Policy disables ejection. */
      readonly mayEject: boolean;
      readonly client: XdsClientKind;
      readonly tls?: ClusterTls;
    }
  | {
      readonly type: "endpoints";
      readonly name: string;
      readonly groups: readonly EndpointGroup[];
      /** Returns the name of a group's member collection. Omitted if the members are listed inline. */
      readonly collectionOf?: ((group: EndpointGroup) => string) | undefined;
    }
  | { readonly type: "member"; readonly name: string; readonly member: GroupMember };

/** An encoded resource, shared by all clients that need this form of it. */
export interface XdsResource {
  readonly type: XdsType;
  readonly name: string;
  /** Derived from the content, so equal content has the same version at every replica. */
  readonly version: string;
  /** The `version` field as a number. */
  readonly hash: bigint;
  readonly body: Uint8Array;
}

export interface XdsUpdate {
  readonly type: XdsType;
  /** Identifies the response in the client's acknowledgement. Unique within a stream. */
  readonly nonce: string;
  readonly resources: readonly XdsResource[];
  /** The names of resources that do not exist. Sent only to delta xDS clients. */
  readonly removed: readonly string[];
}
