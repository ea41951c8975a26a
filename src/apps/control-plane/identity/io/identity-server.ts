import { textWithoutSecrets } from "../../../../config/without-secrets.ts";
import { MeshError } from "../../../../core/model/mesh-error.ts";
import { shortened } from "../../../../core/model/text.ts";
import {
  type IdentityServiceServer,
  IdentityServiceService,
} from "../../../../gen/weir/v1/identity.ts";
import { type CallContext, unary } from "../../../../io/grpc/server/handler.ts";
import type { GrpcService } from "../../../../io/grpc/server/server.ts";
import type { Log } from "../../../../ports/log.ts";
import type { IdentityGuard } from "../ports/identity-guard.ts";
import type { Administration } from "./administration.ts";
import type { ClusterCa } from "./cluster-ca.ts";
import {
  authorityToWire,
  holdersToWire,
  revocationToWire,
  tokenToWire,
  trustToWire,
} from "./identity-wire.ts";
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
  | "listHolders"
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
      return { certificates, trust: trustToWire(trust, ca().shared.receipt), authority };
    }),
    renewCertificates: unary(async ({ certificate, publicKey, signature }) => {
      const { certificates, trust } = await ca().enrolment.renew(certificate, publicKey, signature);
      return { certificates, trust: trustToWire(trust, ca().shared.receipt) };
    }),
    getTrust: unary(async ({ knownVersion, problem, receipt }, context) => {
      const { holder } = context.principal;
      waits ??= new TrustWaits(ca());
      if (holder === undefined)
        throw new MeshError(
          "PERMISSION_DENIED",
          "only members follow the trust; join first: weir join TOKEN",
        );
      ca().noteProblem(`${context.principal.name} (holder ${holder})`, shortened(problem, 400));
      const { shared, members } = ca();
      if (receipt !== "") shared.recall(receipt);
      ca().noteHolder(context.principal);
      await waits.newerThan(Number(knownVersion), holder, context.signal);
      const isNews = Number(knownVersion) < members.trust.version;
      const trust = trustToWire(members.trust, isNews ? shared.receipt : "");
      return { trust, replicas: [...ca().addresses] };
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
      const { text, token } = await administration.createToken(wish, addresses, context.principal);
      log.info({ audit: "token", principal, id: token.id, role, names }, "a token was made");
      return { token: text, view: tokenToWire(token) };
    }),
    deleteToken: unary(async ({ id }, context) => {
      await allowed(context, `delete token ${textWithoutSecrets(id)}`).deleteToken(id);
      return {};
    }),
    revoke: unary(async (wish, context) => {
      const action = `${wish.validateOnly ? "preview: " : ""}revoke ${textWithoutSecrets(wish.name)}`;
      const administration = allowed(
        context,
        wish.all ? `${action} and all that it issued` : action,
      );
      return revocationToWire(ca(), await administration.revoke(wish, context.principal));
    }),
    listHolders: unary((_request, { principal }) => {
      guard.allowAll(principal, "inspect");
      return holdersToWire(ca());
    }),
    rotate: unary(async ({ step, caCert: cert, caKey: key, certificateTtlSeconds }, context) => {
      const own = cert === "" && key === "" ? undefined : { cert, key };
      const leafLifeMs = certificateTtlSeconds * 1_000 || undefined;
      const administration = allowed(context, `rotate the CA: ${step}`);
      return { notes: await administration.rotate({ step, own, leafLifeMs }) };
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
