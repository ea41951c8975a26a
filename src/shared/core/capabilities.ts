/**
 * Capabilities name the features that a process supports beyond release 0.1, which announces none. Replicas announce
 * them in heartbeats and in `WatchWelcome`, agents in `WatchHello`. Peers check capabilities, never release numbers. A
 * name is never reused.
 */

/** Maps each replica capability to the feature that is enabled once every replica has the capability. */
export const REPLICA_FEATURES = {
  "format-guard": "the protection of stored data that a later release wrote",
  "stray-guard": "the tolerance of incompatible replicas",
  resources: "support for changing resources such as weights and routes",
  routes: "routing by a Route or a Rollout",
  limits: "the limits of rate and concurrency",
  "route-backends": "a Route with `managedBy`, or with a backend's `port` or `status`",
  "route-filters":
    "a Route with filters, headers for all rules or groups in a path, and a limit for each claim",
  "route-guards":
    "a Route with `guards`, `errorPages`, `requiredClaims`, `otherIssuers` or the origin of an app",
  "route-fallbacks": "a Route with a backend's `fallback`",
  "route-buffers": "a Route with `bufferBody`",
  "counted-guards": "the protection of Access, BackendTls and Rights from clients of NATS",
  "automatic-rollouts": "a Policy with `rollout`",
  "first-releases": "a rollout of a service without an old version",
  "ejection-policy": "a Policy with `ejection`",
  tap: "tapping the agents of all replicas, and a grant of `tap`",
  status: "showing the status of every agent at every replica",
  mirrors: "drains that wait for a stopped mirror",
  "namespace-access": "the isolation of a namespace by a NamespaceAccess",
  "mesh-access": "a MeshAccess",
  "access-grpc": "an Access rule with `grpc`",
  regions: "a Region, and a Policy with `minInstances`",
  "xds-namespaces": "the namespace in a gRPC client's xDS bootstrap file",
  "external-services": "an ExternalService",
  maintenance: "maintenance that outlasts a registration",
  "narrow-repair": "repairs that send only the instances that differ",
} as const;

export type ReplicaCapability = keyof typeof REPLICA_FEATURES;

export const REPLICA_CAPABILITIES = Object.keys(REPLICA_FEATURES) as readonly ReplicaCapability[];

/**
 * `format-guard`: the agent leaves a last-known-good file of a later release untouched.
 * `resources`: reads the resources in a service's record.
 * `ejection-policy`: applies a Policy's `ejection`.
 * `limits`: applies the kind `Limits`.
 * `routes`: applies the kinds `Route` and `Rollout`.
 * `route-backends`: reads `managedBy` in a `Route`, and a backend's `port` and `status`.
 * `route-filters`: supports the kind `FilteredRoute`, regex groups in paths, and rate limits per JWT claim.
 * `route-guards`: reads the kind `GuardedRoute`.
 * `route-fallbacks`: reads the kind `FallbackRoute`.
 * `route-buffers`: reads the kind `BufferedRoute`.
 * `external-services`: calls the endpoints of an `ExternalService`, and applies `BackendTls` behind an inbound port.
 * `status`: reads `shares_status` in the welcome and in heartbeats.
 * `tap`, which only `weir agent` and `weir gateway` add: responds to tap requests.
 * `regions`, which only a data plane with a mesh identity adds: calls imports, and fails over to them.
 */
export const AGENT_CAPABILITIES: readonly string[] = [
  "format-guard",
  "resources",
  "ejection-policy",
  "routes",
  "limits",
  "route-backends",
  "route-filters",
  "route-guards",
  "route-fallbacks",
  "route-buffers",
  "status",
  "external-services",
];

/** The limit on stored capabilities, because a peer controls the list. It is far more than any release has. */
const MAX_CAPABILITIES = 128;

const NAME = /^[a-z0-9][a-z0-9.-]{0,63}$/;

/** Returns a peer's capability list without malformed names. Unknown names are kept, so that operators see them. */
export function sanitizeCapabilities(names: readonly string[]): string[] {
  return names.slice(0, MAX_CAPABILITIES).filter((name) => NAME.test(name));
}
