import {
  type IdentityServiceServer,
  IdentityServiceService,
} from "../../../../../gen/weir/v1/identity.ts";
import { textWithoutSecrets } from "../../../../../shared/config/without-secrets.ts";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { truncateText } from "../../../../../shared/core/text.ts";
import { type CallContext, unaryHandler } from "../../../../../shared/grpc/server/handler.ts";
import type { GrpcService } from "../../../../../shared/grpc/server/server.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import type { IdentityGuard } from "../../identity-guard.ts";
import type { ClusterCa } from "../cluster-ca.ts";
import type { CaAdministration } from "./administration.ts";
import { authorityToWire, holdersToWire, revocationToWire, tokenToWire } from "./identity-wire.ts";
import { MemberCallHandlers } from "./member-calls.ts";

export interface IdentityServerOptions {
  /** `undefined` in a cluster that was never initialised. */
  readonly ca: ClusterCa | undefined;
  readonly guard: IdentityGuard;
  readonly log: Log;
}

const NOT_INITIALISED =
  "this replica has no certificate authority; run `weir init --state-dir FOLDER` for one replica and restart it, and start the others with a token in WEIR_JOIN";

export function identityService(options: IdentityServerOptions): GrpcService {
  const ca = (): ClusterCa => {
    if (options.ca === undefined) throw new MeshError("INVALID_ARGUMENT", NOT_INITIALISED);
    return options.ca;
  };
  const handlers = { ...memberHandlers(ca, options), ...operatorHandlers(ca, options) };
  return { definition: IdentityServiceService, handlers: handlers satisfies IdentityServiceServer };
}

type MemberMethod = "getRoots" | "join" | "renewCertificates" | "getTrust" | "getPodReadiness";
type OperatorMethod =
  "createToken" | "deleteToken" | "revoke" | "listHolders" | "rotate" | "setMode" | "getAuthority";

function memberHandlers(
  ca: () => ClusterCa,
  { guard, log }: IdentityServerOptions,
): Pick<IdentityServiceServer, MemberMethod> {
  const calls = (): MemberCallHandlers => new MemberCallHandlers(ca(), guard, log);
  return {
    getRoots: unaryHandler(() => calls().getRoots()),
    join: unaryHandler((request, { principal }) => calls().join(request, principal.peer)),
    renewCertificates: unaryHandler((request) => calls().renewCertificates(request)),
    getTrust: unaryHandler((request, context) => calls().getTrust(request, context)),
    getPodReadiness: unaryHandler((request, context) => calls().getPodReadiness(request, context)),
  };
}

function operatorHandlers(
  ca: () => ClusterCa,
  { guard, log }: IdentityServerOptions,
): Pick<IdentityServiceServer, OperatorMethod> {
  /** @param action a description for the audit log */
  const allowed = ({ principal }: CallContext, action: string): CaAdministration => {
    const { administration } = ca();
    guard.allowAll(principal, "identity", "", truncateText(action, 300));
    return administration;
  };
  return {
    createToken: unaryHandler(
      async ({ role, names, bearer, uses, ttlSeconds, addresses }, context) => {
        const params = {
          role,
          names,
          isBearer: bearer,
          uses,
          ttlMs: ttlSeconds * 1_000 || undefined,
        };
        const principal = context.principal.name;
        const administration = allowed(context, `create a token for ${role} ${names.join(",")}`);
        const { text, token } = await administration.createToken(
          params,
          addresses,
          context.principal,
        );
        log.info({ audit: "token", principal, id: token.id, role, names }, "a token was made");
        return { token: text, view: tokenToWire(token) };
      },
    ),
    deleteToken: unaryHandler(async ({ id }, context) => {
      await allowed(context, `delete token ${textWithoutSecrets(id)}`).deleteToken(id);
      return {};
    }),
    revoke: unaryHandler(async (params, context) => {
      const action = `${params.validateOnly ? "preview: " : ""}revoke ${textWithoutSecrets(params.name)}`;
      const administration = allowed(
        context,
        params.all ? `${action} and all that it issued` : action,
      );
      return revocationToWire(
        ca(),
        await administration.revoke(params, context.principal),
        params.all,
      );
    }),
    listHolders: unaryHandler((_request, { principal }) => {
      guard.allowAll(principal, "inspect");
      return holdersToWire(ca());
    }),
    rotate: unaryHandler(
      async ({ step, caCert: cert, caKey: key, certificateTtlSeconds }, context) => {
        const own = cert === "" && key === "" ? undefined : { cert, key };
        const leafLifeMs = certificateTtlSeconds * 1_000 || undefined;
        const administration = allowed(context, `rotate the CA: ${step}`);
        return { notes: await administration.rotate({ step, own, leafLifeMs }) };
      },
    ),
    setMode: unaryHandler(async ({ mode }, context) => {
      await allowed(context, `set the mode ${mode}`).setMode(mode);
      return {};
    }),
    getAuthority: unaryHandler((_request, { principal }) => {
      guard.allowAll(principal, "inspect");
      return authorityToWire(ca());
    }),
  };
}
