import { textWithoutSecrets } from "../../../../config/without-secrets.ts";
import type { MemberTrust } from "../../../../core/identity/trust.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { shortened } from "../../../../core/model/text.ts";
import {
  type GetAuthorityResponse,
  type IdentityServiceServer,
  IdentityServiceService,
  type MeshTrust,
  type TokenView,
} from "../../../../gen/weir/v1/identity.ts";
import { type CallContext, unary } from "../../../../io/grpc/server/handler.ts";
import type { GrpcService } from "../../../../io/grpc/server/server.ts";
import type { Log } from "../../../../ports/log.ts";
import type { Token } from "../core/authority.ts";
import type { IdentityGuard } from "../ports/identity-guard.ts";
import type { Administration } from "./administration.ts";
import type { ClusterCa } from "./cluster-ca.ts";
import { TrustWaits } from "./trust-waits.ts";

export interface IdentityServerOptions {
  /** `undefined` in a cluster that was never initialised. */
  readonly ca: ClusterCa | undefined;
  readonly guard: IdentityGuard;
  readonly log: Log;
}

const NOT_INITIALISED =
  "this replica has no certificate authority; run `weir init --state-dir FOLDER` for one replica and restart it, and start the others with --join";

/** `weir.v1.IdentityService`. */
export function identityService(options: IdentityServerOptions): GrpcService {
  const ca = (): ClusterCa => {
    if (options.ca === undefined) throw new MeshError("INVALID_ARGUMENT", NOT_INITIALISED);
    return options.ca;
  };
  const handlers = { ...memberHandlers(ca, options), ...operatorHandlers(ca, options) };
  return { definition: IdentityServiceService, handlers: handlers satisfies IdentityServiceServer };
}

type MemberMethod = "getRoots" | "join" | "renewCertificates" | "getTrust";
type OperatorMethod =
  | "createToken"
  | "deleteToken"
  | "revoke"
  | "rotate"
  | "setMode"
  | "getAuthority";

function memberHandlers(
  ca: () => ClusterCa,
  { guard, log }: IdentityServerOptions,
): Pick<IdentityServiceServer, MemberMethod> {
  let waits: TrustWaits | undefined;
  return {
    getRoots: unary(() => ({
      roots: ca().shared.current.authority.roots.map(({ cert, anchor, succession }) => {
        return { cert, anchor, succession };
      }),
    })),
    join: unary(async (request, { principal: { peer } }) => {
      const { serviceAccountToken, publicKey, replicaId } = request;
      const joined =
        serviceAccountToken === ""
          ? ca().enrolment.join(request)
          : ca().enrolment.joinAccount(serviceAccountToken, publicKey, replicaId);
      const { holder, ids, certificates, trust } = await joined.catch((error: Error) => {
        guard.refusedJoin(peer, error.message);
        throw error;
      });
      log.info({ audit: "join", peer, holder, ids, replicaId }, "a machine joined");
      const authority = replicaId === "" ? "" : JSON.stringify(ca().shared.signed.stored);
      return { certificates, trust: trustToWire(trust), authority };
    }),
    renewCertificates: unary(async ({ certificate, publicKey, signature }) => {
      const { certificates, trust } = await ca().enrolment.renew(certificate, publicKey, signature);
      return { certificates, trust: trustToWire(trust) };
    }),
    getTrust: unary(async ({ knownVersion, problem }, context) => {
      const { holder } = context.principal;
      waits ??= new TrustWaits(ca());
      if (holder === undefined)
        throw new MeshError(
          "PERMISSION_DENIED",
          "only members follow the trust; join first: weir join TOKEN",
        );
      ca().noteProblem(`${context.principal.name} (holder ${holder})`, shortened(problem, 400));
      await waits.newerThan(Number(knownVersion), holder, context.signal);
      return { trust: trustToWire(ca().members.trust), replicas: [...ca().addresses] };
    }),
  };
}

function operatorHandlers(
  ca: () => ClusterCa,
  { guard, log }: IdentityServerOptions,
): Pick<IdentityServiceServer, OperatorMethod> {
  /** @param action for the audit log */
  const allowed = ({ principal }: CallContext, action: string): Administration => {
    const { administration } = ca();
    guard.allowAll(principal, "identity", "", shortened(action, 300));
    return administration;
  };
  return {
    createToken: unary(async ({ role, names, bearer, uses, ttlSeconds, addresses }, context) => {
      const wish = { role, names, isBearer: bearer, uses, ttlMs: ttlSeconds * 1_000 || undefined };
      const principal = context.principal.name;
      const administration = allowed(context, `create a token for ${role} ${names.join(",")}`);
      const { text, token } = await administration.createToken(wish, addresses, principal);
      log.info({ audit: "token", principal, id: token.id, role, names }, "a token was made");
      return { token: text, view: tokenToWire(token) };
    }),
    deleteToken: unary(async ({ id }, context) => {
      await allowed(context, `delete token ${textWithoutSecrets(id)}`).deleteToken(id);
      return {};
    }),
    revoke: unary(async ({ name }, context) =>
      allowed(context, `revoke ${textWithoutSecrets(name)}`).revoke(name),
    ),
    rotate: unary(async ({ step, caCert: cert, caKey: key, certificateTtlSeconds }, context) => {
      const own = cert === "" && key === "" ? undefined : { cert, key };
      const leafLifeMs = certificateTtlSeconds * 1_000 || undefined;
      await allowed(context, `rotate the CA: ${step}`).rotate({ step, own, leafLifeMs });
      return {};
    }),
    setMode: unary(async ({ mode }, context) => {
      await allowed(context, `set the mode ${mode}`).setMode(mode);
      return {};
    }),
    getAuthority: unary((_request, { principal }) => {
      guard.allowAll(principal, "inspect");
      return authorityToWire(ca());
    }),
  };
}

function trustToWire(trust: MemberTrust): MeshTrust {
  return { ...trust, version: BigInt(trust.version), revoked: [...trust.revoked] };
}

function tokenToWire({
  id,
  role,
  names,
  isBearer,
  uses,
  used,
  expiresAtMs,
  createdBy,
}: Token): TokenView {
  const expireTime = new Date(expiresAtMs);
  return { id, role, names: [...names], bearer: isBearer, uses, used, expireTime, createdBy };
}

function authorityToWire({ shared, members, problem }: ClusterCa): GetAuthorityResponse {
  const { roots, replicas, tokens, leafLifeMs } = shared.current.authority;
  return {
    trust: trustToWire(members.trust),
    certificateTtlSeconds: Math.round(leafLifeMs / 1_000),
    roots: roots
      .filter(({ state }) => state !== "dead")
      .map(({ pin, state, isOwn: own, expiresAtMs, untilMs }) => ({
        ...{ pin, state, own, expireTime: new Date(expiresAtMs) },
        stateEndTime: state === "active" ? undefined : new Date(untilMs),
      })),
    replicas: replicas.map(({ replicaId, holder }) => ({ replicaId, holder })),
    tokens: tokens.filter(({ expiresAtMs }) => expiresAtMs > Date.now()).map(tokenToWire),
    problem,
  };
}
