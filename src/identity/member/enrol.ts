import { hostname } from "node:os";
import type { JoinResponse, RenewCertificatesResponse } from "../../gen/weir/v1/identity.ts";
import { Backoff } from "../../shared/core/backoff.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { combineReplicaFailures, isTransient } from "../../shared/core/transient-error.ts";
import type { Log } from "../../shared/log/log.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { pause } from "../../shared/timing/pause.ts";
import { identityMismatchError, isIdentityMismatchError } from "../core/token-text.ts";
import { certificatesIn, generatePrivateKey, publicKeyOf, signText } from "../tls/keys.ts";
import {
  GRPC_TRANSPORT,
  type IdentityApi,
  type IdentityTransport,
  trustFromWire,
} from "./identity-client.ts";
import { idAndHolderOf, type SavedIdentity } from "./identity-folder.ts";
import type { JoinCredential } from "./join-credential.ts";

/** A generous timeout, because a fleet that starts at once queues at the certificate signer. */
const ISSUE_TIMEOUT_MS = 15_000;

export interface EnrolmentOptions {
  readonly addresses: readonly string[];
  readonly clock: Clock;
  readonly log: Log;
  /** How long a join is retried while no replica can serve it. Default: no retries. */
  readonly patienceMs?: number | undefined;
  /** Stops the retries. A call in progress completes, because it may have used up the token. */
  readonly signal?: AbortSignal | undefined;
  /** Default: gRPC. */
  readonly transport?: IdentityTransport | undefined;
}

/** Tries the replicas in turn, because a replica may lack a quorum or not know a new token yet. @throws MeshError */
async function atAny<T>(
  addresses: readonly string[],
  call: (address: string) => Promise<T>,
): Promise<T> {
  const failures: MeshError[] = [];
  for (const address of new Set(addresses)) {
    try {
      return await call(address);
    } catch (error) {
      if (!(error instanceof MeshError)) throw error;
      failures.push(error);
    }
  }
  const refusal = failures.find(({ code }) => code === "UNAUTHENTICATED");
  throw failures.find(isIdentityMismatchError) ?? refusal ?? combineReplicaFailures(failures);
}

interface Joiner {
  readonly key: string;
  /** `""` unless the joining process is a replica. */
  readonly replicaId: string;
  readonly presentId?: string;
  /** Set by a joining replica that runs a NATS server. */
  readonly nats?: { readonly address: string; readonly pin: string } | undefined;
}

/** Exchanges a join token for certificates, only with a server that matches the token's pin. @throws MeshError */
export async function redeemJoinCredential(
  token: JoinCredential,
  { key, replicaId, presentId = "", nats }: Joiner,
  { addresses, clock, log, patienceMs = 0, signal, transport = GRPC_TRANSPORT }: EnrolmentOptions,
): Promise<JoinResponse> {
  const publicKey = publicKeyOf(key);
  const backoff = new Backoff(Math.random, { baseMs: 200, capMs: 3_000 });
  const untilMs = clock.nowMs() + patienceMs;
  for (;;) {
    const request = {
      ...token.shown(),
      publicKey,
      replicaId,
      presentId,
      machine: hostname(),
      natsAddress: nats?.address ?? "",
      natsPin: nats?.pin ?? "",
    };
    const join = (api: IdentityApi) => api.join(request, ISSUE_TIMEOUT_MS);
    try {
      return await atAny(addresses, async (address) => {
        signal?.throwIfAborted();
        return transport.callPinned(address, token.pin, join);
      });
    } catch (error) {
      const mayPass =
        error instanceof MeshError && (error.code === "STORAGE_FAILED" || isTransient(error));
      if (!mayPass || clock.nowMs() >= untilMs) throw error;
      if (backoff.failures === 0)
        log.warn({}, `cannot join yet, and keeps trying: ${error.message}`);
      await pause(clock, backoff.nextMs(), signal);
    }
  }
}

/** Joins with a new key. @param present the identity to replace, which must have the same id. @throws MeshError */
export async function joinWithNewKey(
  token: JoinCredential,
  enrolling: EnrolmentOptions,
  present?: SavedIdentity,
): Promise<SavedIdentity> {
  const key = generatePrivateKey();
  const presentId = present === undefined ? "" : idAndHolderOf(present).id;
  const response = await redeemJoinCredential(token, { key, replicaId: "", presentId }, enrolling);
  const saved = savedOf(response, key, enrolling.addresses, enrolling.clock);
  // A replica compares the ids only for a join token, not for a service account.
  const { id } = idAndHolderOf(saved);
  if (presentId !== "" && id !== presentId) throw identityMismatchError(id, presentId);
  return saved;
}

/**
 * Renews an identity's certificates with a new key. Works even after expiry or a root rotation. A replica that has
 * missed a rotation is used only as a last resort.
 * @throws MeshError
 */
export async function renewSavedIdentity(
  former: SavedIdentity,
  { addresses, clock, transport = GRPC_TRANSPORT }: EnrolmentOptions,
): Promise<SavedIdentity> {
  const { callWith, pinnedRoots } = transport;
  const key = generatePrivateKey();
  const publicKey = publicKeyOf(key);
  const signature = signText(former.key, "renewal", publicKey);
  const { receipt = "" } = former.trust;
  const request = { certificate: former.certificates[0] ?? "", publicKey, signature, receipt };
  const renew = (api: IdentityApi) => api.renewCertificates(request, ISSUE_TIMEOUT_MS);
  const renewAt = (address: string): Promise<RenewCertificatesResponse> =>
    callWith(address, former.trust.roots, renew).catch(async (error: MeshError) => {
      if (error.code !== "UNREACHABLE") throw error;
      const roots = await pinnedRoots(address, former.trust.pin);
      if (roots === former.trust.roots) throw error;
      return callWith(address, roots, renew);
    });
  let stale: RenewCertificatesResponse | undefined;
  const response = await atAny(addresses, async (address) => {
    const one = await renewAt(address);
    if ((one.trust?.generation ?? 0) >= former.trust.generation) return one;
    stale = one;
    throw new MeshError("NOT_SYNCED", `${address} has not heard of the last rotation`);
  }).catch((error: unknown) => stale ?? Promise.reject(error));
  return savedOf(response, key, former.replicas, clock);
}

function savedOf(
  response: RenewCertificatesResponse,
  key: string,
  replicas: readonly string[],
  clock: Clock,
): SavedIdentity {
  const { certificates } = response;
  const trust = trustFromWire(response.trust);
  if (certificates.length === 0)
    throw new MeshError("PROTOCOL_VIOLATION", "the response has no certificate");
  // Reject an expired certificate. One from a replica whose clock is a month behind could not even be renewed.
  if (Date.parse(certificatesIn(certificates[0] ?? "")[0]?.validTo ?? "") <= clock.wallMs())
    throw new MeshError("NOT_SYNCED", "the new certificate is over already; compare the clocks");
  const { generation } = trust;
  return { key, certificates, trust, generation, replicas, issuedAtMs: clock.wallMs() };
}
