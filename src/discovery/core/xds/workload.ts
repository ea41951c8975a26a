/** Names shared by the agent, the control plane and the bootstrap files, for xDS clients with their own identity. */

/** The file names in an identity's directory, which the agent maintains. */
export const WORKLOAD_FILES = {
  cert: "svid.pem",
  key: "svid-key.pem",
  roots: "bundle.pem",
  /** The socket for the SPIFFE Workload API and Envoy's Secret Discovery Service. */
  api: "api.sock",
  /** A socket that forwards to a control plane replica, authenticated as this identity. */
  xds: "xds.sock",
} as const;

/**
 * The name of the certificate provider in gRPC's bootstrap, and of Envoy's SDS cluster. A client announces that it has
 * the provider by using this name as its `node.cluster`. A client without the provider rejects every TLS cluster.
 */
export const CERT_PROVIDER_NAME = "weir-identity";

/** The names of SDS secrets, as in SPIRE and Istio. */
export const SECRET_NAMES = { cert: "default", roots: "ROOTCA" } as const;
