import type { MeshError } from "../../shared/core/mesh-error.ts";
import {
  connectIdentityService,
  isCertificateRejection,
  trustFromWire,
} from "./identity-client.ts";
import type { ManagedIdentity } from "./managed-identity.ts";
import { certificateGetter, replicaTlsAccess } from "./member-certificate.ts";

/** A short timeout, so that a dead replica does not delay a command that can use another replica. */
const TIMEOUT_MS = 1_500;

/** Refreshes an identity once: fetches the trust data from the fastest replica, and renews if due. @throws MeshError */
export async function refreshIdentityOnce(identity: ManagedIdentity): Promise<void> {
  const access = replicaTlsAccess(certificateGetter(identity));
  const connections = identity.addresses
    .slice(0, 3)
    .map((one) => connectIdentityService(one, access));
  const request = { knownVersion: 0n, problem: "", receipt: identity.trust().receipt ?? "" };
  await Promise.any(connections.map(({ api }) => api.getTrust(request, TIMEOUT_MS))).then(
    ({ trust, replicas }) => identity.learn(trustFromWire(trust), replicas),
    ({ errors }: AggregateError) =>
      (errors as MeshError[]).some(isCertificateRejection) && identity.markRefusedByReplica(),
  );
  for (const { close } of connections) close();
  if (identity.isDue) await identity.renew();
}
