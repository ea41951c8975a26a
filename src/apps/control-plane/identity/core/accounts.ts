import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { isName } from "../../../../shared/core/names.ts";
import type { IdentityRole } from "../../../../shared/core/spiffe-id.ts";
import { quoteUntrusted } from "../../../../shared/core/text.ts";
import type { TokenRecord } from "./authority.ts";

/** A Kubernetes service account, as confirmed by the API server. */
export interface ServiceAccount {
  readonly namespace: string;
  readonly name: string;
  /** `undefined` for a token that is bound to no pod. */
  readonly pod: { readonly name: string; readonly uid: string } | undefined;
}

/** The `status` of a TokenReview. */
export interface TokenReviewStatus {
  readonly authenticated?: boolean;
  readonly audiences?: readonly string[];
  readonly error?: string;
  readonly user?: {
    readonly username?: string;
    readonly extra?: Readonly<Record<string, readonly string[]>>;
  };
}

/** Matches a rule of the form `NAMESPACE/ACCOUNT=ROLE`. */
export const ROLE_RULE = /^[a-z0-9-]+\/[a-z0-9.-]+=(operator|reader|replica|controller)$/;

/** @throws MeshError UNAUTHENTICATED */
export function accountOf(status: TokenReviewStatus, audience: string): ServiceAccount {
  const { authenticated, audiences = [], error = "it gave no reason", user = {} } = status;
  if (authenticated !== true) throw refused(`Kubernetes refused the token: ${error}`);
  // An authenticator that ignores audiences would accept any Kubernetes API token.
  if (!audiences.includes(audience)) throw refused(`the token is not for the audience ${audience}`);
  const { username = "", extra = {} } = user;
  const [, namespace, name] = /^system:serviceaccount:([^:]+):([^:]+)$/.exec(username) ?? [];
  if (namespace === undefined || name === undefined)
    throw refused(`${quoteUntrusted(username)} is no service account`);
  const [pod] = extra["authentication.kubernetes.io/pod-name"] ?? [];
  const [uid] = extra["authentication.kubernetes.io/pod-uid"] ?? [];
  return { namespace, name, pod: pod && uid ? { name: pod, uid } : undefined };
}

/**
 * Returns `reader/NAMESPACE.ACCOUNT` for each account with the role `controller`. These names get a controller's rights
 * instead of a reader's.
 */
export function controllerNames(rules: readonly string[]): string[] {
  return rules.flatMap((rule) => {
    const [account = "", role] = rule.split("=");
    return role === "controller" ? `reader/${account.replace("/", ".")}` : [];
  });
}

/**
 * Returns an account's role and names. By default, an account maps to the service of the same name.
 * @param replicaId `""` unless the caller is a joining replica
 * @throws MeshError UNAUTHENTICATED
 */
export function roleAndNamesOfAccount(
  { namespace, name, pod }: ServiceAccount,
  rules: readonly string[],
  replicaId: string,
): Pick<TokenRecord, "role" | "names"> {
  const key = `${namespace}/${name}`;
  const rule = rules.find((one) => one.startsWith(`${key}=`));
  const role = (rule?.slice(key.length + 1).replace("controller", "reader") ??
    "service") as IdentityRole;
  if (role === "replica") {
    if (replicaId === pod?.name) return { role, names: [] };
    throw refused(
      `the service account ${key} is for replicas whose --replica-id is their pod's name`,
    );
  }
  if (replicaId !== "")
    throw refused(
      `the service account ${key} is no replica's; add ${key}=replica to --kubernetes-roles`,
    );
  if (role !== "service") return { role, names: [`${namespace}.${name}`] };
  if (isName(name)) return { role, names: [key] };
  throw refused(
    `the service account ${key} cannot name a service: use at most 63 of a-z, 0-9 and -`,
  );
}

function refused(why: string): MeshError {
  return new MeshError("UNAUTHENTICATED", why);
}
