import type { PodReadiness } from "../../../../core/kubernetes/pod-readiness.ts";
import type { MeshError } from "../../../../core/model/mesh-error.ts";
import { Backoff } from "../../../../core/resilience/backoff.ts";
import {
  GRPC_TRANSPORT,
  type IdentityConnection,
} from "../../../../io/grpc/client/identity-client.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { MeshIdentity } from "../../../../ports/mesh-identity.ts";

/** A replica answers within 25 s. */
const POLL_TIMEOUT_MS = 35_000;

/** Asks one replica after the other what the kubelet finds of this pod. @returns stops that */
export function followPod(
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
  /** @returns the answer of a replica that cannot tell; another one may */
  const follow = async (): Promise<PodReadiness> => {
    connection = dial(addresses[turn++ % addresses.length] ?? "");
    for (let known: PodReadiness | undefined; ; backoff.reset()) {
      const timeoutMs: number | undefined = known && POLL_TIMEOUT_MS;
      const { readiness } = await connection.api.getPodReadiness({ known }, timeoutMs);
      known = readiness ?? { state: "unavailable", detail: "no response", current: false };
      if (known.state === "unavailable" || isStopped) return known;
      hear(known);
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

/** A replica of an earlier release lacks the method. */
function withoutAnswer({ code, message: detail }: MeshError): PodReadiness {
  const isOlder = code === "UNIMPLEMENTED";
  return { state: isOlder ? "unavailable" : "unknown", detail, current: false };
}
