import {
  identityMismatchError,
  isServiceAccountHolder,
  readJoinToken,
} from "../../../../../identity/core/token-text.ts";
import { certificatesIn, isSignedBy, sha256Base64Url } from "../../../../../identity/tls/keys.ts";
import { type ErrorCondition, errorDetailFor } from "../../../../../shared/core/error-condition.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { isInstanceId } from "../../../../../shared/core/names.ts";
import { parseSpiffeId } from "../../../../../shared/core/spiffe-id.ts";
import { truncateText } from "../../../../../shared/core/text.ts";
import { isRevoked, type MemberTrust } from "../../../../../shared/core/trust.ts";
import { invalidArgument } from "../../../../../shared/core/violations.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import { pause } from "../../../../../shared/timing/pause.ts";
import type { KubernetesAccounts } from "../../accounts.ts";
import { roleAndNamesOfAccount } from "../../core/accounts.ts";
import {
  type Authority,
  RENEWAL_GRACE_MS,
  type Replica,
  type TokenRecord,
  trustOf,
  withReplica,
} from "../../core/authority.ts";
import { withHolder } from "../../core/holders.ts";
import {
  checkNatsMember,
  type NatsMemberRequest,
  withNatsMember,
} from "../../core/nats-members.ts";
import {
  type PresentedToken,
  spiffeIdsOfGrant,
  validateToken,
  withTokenUsed,
} from "../../core/tokens.ts";
import { newNatsMemberName } from "../bus/nats-keys.ts";
import type { IntermediateCa } from "../certificates/issuer.ts";
import { encryptSecrets, isPublicKey, type UnlockedAuthority } from "../state/sealed-secrets.ts";
import type { SharedAuthority } from "../state/shared-authority.ts";
import type { IssuedLeaf, MemberVerifier } from "./members.ts";
import { holderIdOf, holderOfPod } from "./names.ts";

/** The renewal rate limit per holder, so that no holder can monopolise the signer. */
const MAX_RENEWALS_A_MINUTE = 60;

/** How long to wait for a token that another replica has just created. */
const TOKEN_DELAY_MS = 500;

/** The size limit of a PEM chain, enough for a leaf and three RSA CAs. */
const MAX_CHAIN_CHARACTERS = 32 * 1024;

/** Source: HOST_NAME_MAX of Linux. */
const MAX_MACHINE_CHARACTERS = 64;

export interface IssuedCertificates {
  readonly holder: string;
  readonly ids: readonly string[];
  readonly certificates: string[];
  readonly trust: MemberTrust;
}

type Grant = Pick<TokenRecord, "role" | "names"> & { readonly holder: string };

export async function issueCertificates(
  issuer: IntermediateCa,
  open: UnlockedAuthority,
  { publicKey, ...grant }: Grant & { readonly publicKey: string },
  nowMs: number,
): Promise<IssuedCertificates> {
  const { holder, role, names } = grant;
  const leaf = { holder, publicKey, services: role === "service" ? names : [], hosts: [] };
  const ids = spiffeIdsOfGrant(open.authority.trustDomain, grant);
  const certificates = await Promise.all(
    ids.map((id) => issuer.issue(open, { ...leaf, id }, nowMs)),
  );
  return { holder, ids, certificates, trust: trustOf(open.authority) };
}

export interface TokenJoinParams {
  readonly token: string;
  readonly publicKey: string;
  /** The id of the joining replica, or `""` for other callers. */
  readonly replicaId: string;
  /** The caller's current SPIFFE ID, or `""` if it has none. */
  readonly presentId: string;
  readonly machine: string;
  /** `natsAddress` and `natsPin` are `""` unless the caller is a replica that runs a NATS server. */
  readonly natsAddress: string;
  readonly natsPin: string;
}

export interface EnrolmentOptions {
  readonly shared: SharedAuthority;
  readonly members: MemberVerifier;
  readonly issuer: IntermediateCa;
  readonly clock: Clock;
  /** `undefined` if joining with Kubernetes service accounts is disabled. */
  readonly accounts: KubernetesAccounts | undefined;
}

/** Issues certificates. The caller's token or old certificate determines the identity; the caller picks the key. */
export class EnrolmentService {
  readonly #options: EnrolmentOptions;
  #renewals = { minute: 0, counts: new Map<string, number>() };

  constructor(options: EnrolmentOptions) {
    this.#options = options;
  }

  /** @throws MeshError */
  async join({
    token: text,
    publicKey,
    replicaId,
    presentId,
    machine,
    natsAddress,
    natsPin,
  }: TokenJoinParams): Promise<IssuedCertificates> {
    const { shared, issuer, clock } = this.#options;
    const { id, secret } = readJoinToken(text);
    checkKey(publicKey);
    const shown = { id, secretHash: sha256Base64Url(secret), isBearer: false };
    if (!shared.current.authority.tokens.some((one) => one.id === id))
      await pause(clock, TOKEN_DELAY_MS);
    checkSameIdentity(shared.current.authority, shown, presentId);
    const token = this.#token(shared.current.authority, shown, replicaId);
    const holder = holderIdOf(id, publicKey);
    const open = await shared.update(({ authority, secrets }) => {
      const now = this.#token(authority, shown, replicaId);
      if (isRevoked(trustOf(authority), holder))
        throw refused(`holder ${holder} was revoked`, "HOLDER_REVOKED");
      const { role, createdBy, makers } = now;
      const names = role === "replica" ? [replicaId] : now.names;
      const used = withHolder(withTokenUsed(authority, now, holder.slice(id.length + 1)), {
        holder,
        role,
        names,
        createdBy,
        ...(makers && { makers }),
        machine: machine.replaceAll(/[^\w.-]/g, "-").slice(0, MAX_MACHINE_CHARACTERS),
        joinedAtMs: clock.wallMs(),
      });
      if (replicaId === "") return { authority: used, secrets };
      const replica = { replicaId, holder, publicKey, sealed: encryptSecrets(secrets, publicKey) };
      const requested = natsAddress === "" ? undefined : { address: natsAddress, pin: natsPin };
      return { authority: withJoined(used, replica, requested), secrets };
    });
    return issueCertificates(issuer, open, { ...token, holder, publicKey }, clock.wallMs());
  }

  /**
   * Joins with a Kubernetes token. Only replica joins write state, so pods can start without a quorum. @throws
   * MeshError
   */
  async joinAccount(
    token: string,
    publicKey: string,
    replicaId: string,
  ): Promise<IssuedCertificates> {
    const { shared, issuer, clock, accounts, members } = this.#options;
    if (accounts === undefined) {
      const message =
        "this replica accepts no service accounts; start the replicas with --kubernetes-accounts";
      throw new MeshError("INVALID_ARGUMENT", message);
    }
    if (shared.problem !== "") throw new MeshError("STORAGE_FAILED", shared.problem);
    checkKey(publicKey);
    const account = await accounts.review(token);
    const grant = roleAndNamesOfAccount(account, accounts.roles, replicaId);
    const holder = holderOfPod(`${account.namespace}/${account.name}`, account.pod?.uid ?? "");
    if (isRevoked(members.trust, holder))
      throw new MeshError(
        "UNAUTHENTICATED",
        `holder ${holder} was revoked`,
        errorDetailFor("HOLDER_REVOKED"),
      );
    this.#count(holder);
    if (grant.role === "replica") {
      await shared.update(({ authority, secrets }) => {
        checkNatsMember(authority, { replicaId, publicKey }, undefined);
        // Drop any earlier replica with this id: it lost its volume, and therefore its key.
        const replicas = authority.replicas.filter(
          (one) => one.replicaId !== replicaId || shared.isOwn(one),
        );
        const replica = {
          replicaId,
          holder,
          publicKey,
          sealed: encryptSecrets(secrets, publicKey),
        };
        return { authority: withReplica({ ...authority, replicas }, replica), secrets };
      });
    }
    // Trust the pod's annotation: anyone who can create the pod could also run it under that service's account.
    const own = grant.role === "service" ? await accounts.serviceOf(account) : undefined;
    const names = [...new Set([...grant.names, ...(own ? [`${account.namespace}/${own}`] : [])])];
    return issueCertificates(
      issuer,
      shared.current,
      { ...grant, names, holder, publicKey },
      clock.wallMs(),
    );
  }

  /** @param signature the signature of `publicKey`, made with the key of `chain` @throws MeshError */
  async renew(chain: string, publicKey: string, signature: string): Promise<IssuedCertificates> {
    const { shared, issuer, clock } = this.#options;
    if (shared.problem !== "") throw new MeshError("STORAGE_FAILED", shared.problem);
    checkKey(publicKey);
    const former = this.#proven(chain, publicKey, signature);
    const { role = "replica", name = "" } = parseSpiffeId(former.id) ?? {};
    this.#checkRenewable(former, role);
    this.#count(former.holder);
    const names = role === "service" ? former.services : [name];
    const grant = { role, names, holder: former.holder, publicKey };
    return issueCertificates(issuer, shared.current, grant, clock.wallMs());
  }

  #token(authority: Authority, shown: PresentedToken, replicaId: string): TokenRecord {
    const token = validateToken(authority, shown, this.#options.members.nowMs);
    if (typeof token === "string") throw new MeshError("UNAUTHENTICATED", token);
    if (token.role === "replica" && !isInstanceId(replicaId))
      throw new MeshError("INVALID_ARGUMENT", `token ${token.id} is for \`weir server\``);
    if (token.role !== "replica" && replicaId !== "") {
      const message = `token ${token.id} is for the role ${token.role}; a replica needs one of \`weir token create --role replica\``;
      throw new MeshError("INVALID_ARGUMENT", message);
    }
    return token;
  }

  #proven(chain: string, publicKey: string, signature: string): IssuedLeaf {
    let former: IssuedLeaf | undefined;
    try {
      const path = chain.length > MAX_CHAIN_CHARACTERS ? [] : certificatesIn(chain);
      const isProven = isSignedBy(String(path[0]), "renewal", publicKey, signature);
      former = isProven ? this.#options.members.issued(path) : undefined;
    } catch {
      former = undefined;
    }
    if (former !== undefined) return former;
    throw refused(
      "this cluster did not issue that certificate, or its key did not sign the request",
    );
  }

  #checkRenewable(former: IssuedLeaf, role: string): void {
    const { members } = this.#options;
    const notRenewed = (why: string, condition?: ErrorCondition): MeshError =>
      refused(`the certificate of ${former.id} is not renewed: ${why}`, condition, role);
    if (role === "replica") throw notRenewed("a replica issues its own");
    if (isRevoked(members.trust, former.holder))
      throw notRenewed(`holder ${former.holder} was revoked`, "HOLDER_REVOKED");
    if (isServiceAccountHolder(former.holder))
      throw notRenewed("a pod renews with its --join-token-file");
    if (former.expiresAtMs + RENEWAL_GRACE_MS < members.nowMs)
      throw notRenewed("it expired more than 30 days ago", "EXPIRED_BEYOND_RENEWAL");
    if ((members.rootOf(former)?.state ?? "dead") === "dead")
      throw notRenewed("its root was withdrawn", "ROOT_WITHDRAWN");
  }

  #count(holder: string): void {
    const minute = Math.floor(this.#options.clock.nowMs() / 60_000);
    if (this.#renewals.minute !== minute) this.#renewals = { minute, counts: new Map() };
    const count = (this.#renewals.counts.get(holder) ?? 0) + 1;
    this.#renewals.counts.set(holder, count);
    if (count <= MAX_RENEWALS_A_MINUTE) return;
    const message = `holder ${holder} renewed ${MAX_RENEWALS_A_MINUTE} times in this minute; is its clock right?`;
    throw new MeshError("LIMIT_REACHED", message, { retryAfterMs: 60_000 });
  }
}

/** Adds a joining replica and its NATS server to the CA state. @throws MeshError */
function withJoined(
  authority: Authority,
  replica: Replica,
  requested: NatsMemberRequest | undefined,
): Authority {
  checkNatsMember(authority, replica, requested);
  const joined = withReplica(authority, replica);
  if (requested === undefined) return joined;
  // A replica that retries its join keeps the same NATS server name.
  const former = authority.replicas.find((one) => one.publicKey === replica.publicKey)?.nats;
  return withNatsMember(joined, replica.publicKey, {
    ...requested,
    name: former?.name || newNatsMemberName(),
  });
}

/**
 * Rejects a token for an identity other than the caller's. Expired tokens are checked too, because the caller would
 * otherwise keep its old identity.
 */
function checkSameIdentity(
  { tokens, trustDomain }: Authority,
  shown: PresentedToken,
  present: string,
): void {
  const token = tokens.find((one) => one.id === shown.id && one.secretHash === shown.secretHash);
  const [id = present] = token === undefined ? [] : spiffeIdsOfGrant(trustDomain, token);
  if (present !== "" && id !== present) throw identityMismatchError(id, truncateText(present, 400));
}

function checkKey(publicKey: string): void {
  if (isPublicKey(publicKey)) return;
  throw invalidArgument([
    { field: "public_key", description: "must be base64 of SPKI with P-256" },
  ]);
}

function refused(why: string, condition?: ErrorCondition, role = ""): MeshError {
  // The only operator cannot create a token without an identity.
  const otherwise =
    role === "operator" && condition !== "HOLDER_REVOKED"
      ? ", or without another operator, run `weir init --state-dir DIR --replace` on a replica's machine"
      : "";
  return new MeshError(
    "UNAUTHENTICATED",
    `${why}; join again with a token of \`weir token create\`${otherwise}`,
    errorDetailFor(condition),
  );
}
