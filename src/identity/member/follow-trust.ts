import { Backoff } from "../../shared/core/backoff.ts";
import type { MeshError } from "../../shared/core/mesh-error.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import {
  GRPC_TRANSPORT,
  type IdentityConnection,
  type IdentityTransport,
  isCertificateRejection,
  trustFromWire,
} from "./identity-client.ts";
import type { ManagedIdentity } from "./managed-identity.ts";

/** The timeout of a long poll. Longer than the 25 s within which a replica answers. */
const POLL_TIMEOUT_MS = 35_000;

/** Keeps a member's trust data current by long polling, with failover between replicas. @returns a stop function */
export function followTrust(
  identity: ManagedIdentity,
  clock: Clock,
  transport: IdentityTransport = GRPC_TRANSPORT,
): () => void {
  const dial = transport.dialerOf(identity);
  const backoff = new Backoff(Math.random, { baseMs: 200, capMs: 5_000 });
  let turn = Math.floor(Math.random() * 1_000);
  let connection: IdentityConnection | undefined;
  let cancel = (): void => undefined;
  let isStopped = false;
  const failed = (error: MeshError): void => {
    connection?.close();
    if (isStopped) return;
    // An open long poll also fails when its certificate expires, so only a rejected retry shows that the current
    // certificate is bad.
    if (isCertificateRejection(error) && backoff.failures > 0) identity.markRefusedByReplica();
    cancel = clock.after(backoff.nextMs(), () => void follow().catch(failed));
  };
  const follow = async (): Promise<void> => {
    const { addresses } = identity;
    connection = dial(addresses[turn++ % addresses.length] ?? "");
    let atReplica = "";
    for (let known = 0; !isStopped; known = identity.trust().version) {
      const timeoutMs = known === 0 ? undefined : POLL_TIMEOUT_MS;
      const asked = identity.trust();
      const receipt = asked.receipt === atReplica ? "" : (asked.receipt ?? "");
      const response = await connection.api.getTrust(
        { knownVersion: BigInt(known), problem: identity.problem, receipt },
        timeoutMs,
      );
      const sent = trustFromWire(response.trust);
      atReplica = sent.receipt || (asked.receipt ?? "");
      identity.learn(sent, response.replicas, asked);
      backoff.reset();
    }
  };
  void follow().catch(failed);
  return () => {
    isStopped = true;
    cancel();
    connection?.close();
  };
}
