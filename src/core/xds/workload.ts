/** What agent, control plane and bootstraps must agree on for clients with an identity of their own. */

/** In the folder of one identity, which its agent keeps. */
export const WORKLOAD_FILES = {
  cert: "svid.pem",
  key: "svid-key.pem",
  roots: "bundle.pem",
  /** The SPIFFE Workload API and Envoy's SDS. */
  api: "api.sock",
  /** Leads to a replica of the control plane, as this identity. */
  xds: "xds.sock",
} as const;

/**
 * The certificate provider of gRPC's bootstrap, and Envoy's cluster for SDS. A client that has it also gives this as the
 * cluster of its node: one that lacks it would reject every cluster with TLS.
 */
export const IDENTITY_SOURCE = "weir-identity";

/** The names of SDS secrets, as in SPIRE and Istio. */
export const SECRET_NAMES = { cert: "default", roots: "ROOTCA" } as const;
