import {
  GRPC_TRANSPORT,
  type IdentityConnection,
} from "../../../../identity/member/identity-client.ts";
import type { MeshIdentity } from "../../../../identity/mesh-identity.ts";
import { Backoff } from "../../../../shared/core/backoff.ts";
import type { MeshError } from "../../../../shared/core/mesh-error.ts";
import {
  type PodReadiness,
  withoutVerdict,
} from "../../../../shared/kubernetes/core/pod-readiness.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";

/** The timeout of the long poll for pod readiness. A replica responds within 25 s. */
const POLL_TIMEOUT_MS = 35_000;

/**
 * Long-polls the replicas in turn for the kubelet's readiness result for this pod.
 * @returns a function that stops polling
 */
export function watchPodReadiness(
  identity: MeshIdentity,
  addresses: readonly string[],
  clock: Clock,
  hear: (readiness: PodReadiness) => void,
): () => void {
  const dial = GRPC_TRANSPORT.dialerOf(identity);
  const backoff = new Backoff(Math.random, { baseMs: 200, capMs: 5_000 });
  let turn = 0;
  let connection: IdentityConnection | undefined;
  let cancel = (): void => undefined;
  let isStopped = false;
  const again = (readiness: PodReadiness): void => {
    connection?.close();
    if (isStopped) return;
    hear(readiness);
    cancel = clock.after(backoff.nextMs(), start);
  };
  /**
   * Connects to the next replica and polls it.
   * @returns the replica's response once it cannot provide the readiness, so that another replica is tried
   */
  const follow = async (): Promise<PodReadiness> => {
    connection = dial(addresses[turn++ % addresses.length] ?? "");
    for (let known: PodReadiness | undefined; ; backoff.reset()) {
      const timeoutMs: number | undefined = known && POLL_TIMEOUT_MS;
      const { readiness } = await connection.api.getPodReadiness({ known }, timeoutMs);
      known = readiness ?? withoutVerdict("unavailable", "no response");
      if (known.state === "unavailable" || isStopped) return known;
      hear(known);
      if (isStopped) return known;
    }
  };
  const start = (): void => void follow().catch(withoutAnswer).then(again);
  start();
  return () => {
    isStopped = true;
    cancel();
    connection?.close();
  };
}

function withoutAnswer({ message }: MeshError): PodReadiness {
  return withoutVerdict("unknown", message);
}
