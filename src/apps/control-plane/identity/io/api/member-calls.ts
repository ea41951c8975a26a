import type {
  GetPodReadinessRequest,
  GetPodReadinessResponse,
  GetRootsResponse,
  GetTrustRequest,
  GetTrustResponse,
  JoinRequest,
  JoinResponse,
  RenewCertificatesRequest,
  RenewCertificatesResponse,
} from "../../../../../gen/weir/v1/identity.ts";
import { isServiceAccountHolder } from "../../../../../identity/core/token-text.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { truncateText } from "../../../../../shared/core/text.ts";
import { withoutVerdict } from "../../../../../shared/kubernetes/core/pod-readiness.ts";
import type { Principal } from "../../../../../shared/listener/authorizer.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import { withWithdrawnRegions } from "../../core/joined-regions.ts";
import type { IdentityGuard } from "../../identity-guard.ts";
import type { ClusterCa } from "../cluster-ca.ts";
import { trustToWire } from "./identity-wire.ts";

/** The members' part of `weir.v1.IdentityService`, without a transport. Methods throw MeshError. */
export class MemberCallHandlers {
  readonly #ca: ClusterCa;
  readonly #guard: IdentityGuard;
  readonly #log: Log;

  constructor(ca: ClusterCa, guard: IdentityGuard, log: Log) {
    this.#ca = ca;
    this.#guard = guard;
    this.#log = log;
  }

  getRoots(): GetRootsResponse {
    const { roots } = this.#ca.shared.current.authority;
    return { roots: roots.map(({ cert, anchor, succession }) => ({ cert, anchor, succession })) };
  }

  async join(request: JoinRequest, peer: string): Promise<JoinResponse> {
    const { enrolment, shared } = this.#ca;
    const { serviceAccountToken, publicKey, replicaId } = request;
    this.#checkCurrent();
    const joined =
      serviceAccountToken === ""
        ? enrolment.join(request)
        : enrolment.joinAccount(serviceAccountToken, publicKey, replicaId);
    const { holder, ids, certificates, trust } = await joined.catch((error: Error) => {
      this.#guard.refusedJoin(peer, error.message);
      throw error;
    });
    this.#log.info({ audit: "join", peer, holder, ids, replicaId }, "a machine joined");
    const authority = replicaId === "" ? "" : JSON.stringify(shared.signed.stored);
    return { certificates, trust: trustToWire(trust, shared.receipt), authority };
  }

  async renewCertificates(request: RenewCertificatesRequest): Promise<RenewCertificatesResponse> {
    const { enrolment, shared } = this.#ca;
    const { certificate, publicKey, signature, receipt } = request;
    // Merge the member's revocation list first, because the list in the response replaces the member's copy.
    if (receipt !== "") shared.recall(receipt);
    this.#checkCurrent();
    const { certificates, trust } = await enrolment.renew(certificate, publicKey, signature);
    return { certificates, trust: trustToWire(trust, shared.receipt) };
  }

  async getTrust(
    { knownVersion, problem, receipt }: GetTrustRequest,
    { principal, signal }: { readonly principal: Principal; readonly signal: AbortSignal },
  ): Promise<GetTrustResponse> {
    const { holder } = principal;
    if (holder === undefined)
      throw new MeshError(
        "PERMISSION_DENIED",
        "only members follow the trust; join first: WEIR_JOIN=TOKEN weir join",
      );
    const ca = this.#ca;
    const { shared, members } = ca;
    ca.noteProblem(`${principal.name} (holder ${holder})`, truncateText(problem, 400));
    if (receipt !== "") shared.recall(receipt);
    ca.noteHolder(principal);
    await ca.trustWaits.newerThan(Number(knownVersion), holder, signal);
    const isNews = Number(knownVersion) < members.trust.version;
    const regions = withWithdrawnRegions(members.trust, shared.signed.authority);
    const trust = trustToWire({ ...members.trust, regions }, isNews ? shared.receipt : "");
    return { trust, replicas: [...ca.addresses] };
  }

  async getPodReadiness(
    { known }: GetPodReadinessRequest,
    { principal, signal }: { readonly principal: Principal; readonly signal: AbortSignal },
  ): Promise<GetPodReadinessResponse> {
    const { holder } = principal;
    if (holder === undefined)
      throw new MeshError("PERMISSION_DENIED", "only a member can ask about its pod");
    const { accounts } = this.#ca;
    if (accounts !== undefined && isServiceAccountHolder(holder))
      return { readiness: await accounts.readinessOf(holder, known, signal) };
    const detail = "the caller is no pod of this replica's cluster";
    return { readiness: withoutVerdict("unavailable", detail) };
  }

  #checkCurrent(): void {
    const why = this.#ca.staleStateGate.whyOutdated;
    if (why !== undefined) throw new MeshError("NOT_SYNCED", why, { retryAfterMs: 1_000 });
  }
}
