import { isName } from "../../../shared/core/names.ts";
import { parseSpiffeId } from "../../../shared/core/spiffe-id.ts";
import { quoteUntrusted } from "../../../shared/core/text.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import { GRANTED_VERBS, type PermissionRequest, QUOTA_NAMES } from "./core/rulebook.ts";
import { ruleNameToIdentity } from "./core/subject.ts";
import type { Guard } from "./guard.ts";
import type { Rights } from "./rights.ts";
import type { RightsService } from "./rights-service.ts";

/** The default look-back for unidentified calls. Consul clients wait five minutes between queries. */
const DEFAULT_WITHIN_SECONDS = 600;

const VERBS: readonly string[] = [...GRANTED_VERBS, "identity"];

interface RightsParts {
  readonly rights: Rights;
  readonly clock: Clock;
  readonly replicaId: string;
  readonly resources: { readonly store: { readonly identity: number } };
}

/** A caller may always query its own rights, to learn why it was denied. */
export function rightsAccess(
  guard: Guard,
  { rights, clock, replicaId, resources }: RightsParts,
): RightsService {
  return {
    caller(caller) {
      const { identity } = resources.store;
      const meshId = identity === 0 ? "" : `mesh-${identity.toString(36)}`;
      return { ...describe(rights, caller), meshId };
    },
    verdict(caller, { verb, target, identity }) {
      if (identity !== "") guard.allowAll(caller, "inspect");
      const asked = identity === "" ? caller : { name: idIn(rights, identity), peer: "" };
      const { isAllowed, why } = rights.judge(asked, permissionRequestOf(verb, target));
      return { identity: asked.name, allowed: isAllowed, reason: why };
    },
    unidentified(caller, withinSeconds) {
      guard.allowAll(caller, "inspect");
      const calls = rights
        .unidentified(1_000 * (withinSeconds || DEFAULT_WITHIN_SECONDS))
        .map(({ lastAtMs, ...call }) => ({
          ...call,
          secondsAgo: Math.max(0, Math.floor((clock.wallMs() - lastAtMs) / 1_000)),
        }));
      return { calls, replicaId };
    },
  };
}

function describe(
  { rules, usage }: Rights,
  caller: Principal,
): Omit<ReturnType<RightsService["caller"]>, "meshId"> {
  const known = { identity: caller.name, holder: caller.holder ?? "", mode: rules?.mode ?? "" };
  const right = `${GRANTED_VERBS.join(", ")} on *`;
  if (rules === undefined) {
    const rights = [{ right, rule: "a cluster without identities" }];
    return { ...known, role: "", rights, quotas: [], addresses: [] };
  }
  const profile = rules.profileOf(caller);
  const tolerated = rules.isTolerated(profile) ? [{ right, rule: "permissive mode" }] : [];
  const used = {
    instances: usage.instancesOf(profile.id),
    streams: usage.streamsOf(profile.id),
    requestsPerSecond: undefined,
  };
  const quotas = QUOTA_NAMES.map((name) => ({
    name,
    limit: profile.quotas[name],
    used: used[name],
  }));
  return {
    ...known,
    role: profile.role ?? "",
    rights: [...rules.rulebook.describe(profile), ...tolerated],
    quotas: quotas.filter(({ limit }) => Number.isFinite(limit)),
    addresses: profile.addresses?.patterns ?? [],
  };
}

function idIn({ rules }: Rights, text: string): string {
  const id = text.startsWith("spiffe://")
    ? text
    : ruleNameToIdentity(rules?.trustDomain ?? "weir", text);
  if (parseSpiffeId(id) !== undefined || /^caller\/[!-~]{1,256}$/.test(text)) return id;
  const description = `${quoteUntrusted(text)} is not an identity; write service/NAMESPACE/NAME, reader/NAME, operator/NAME, caller/NAME or a SPIFFE ID`;
  throw invalidArgument([{ field: "identity", description }]);
}

function permissionRequestOf(verb: string, target: string): PermissionRequest {
  if (!VERBS.includes(verb)) {
    const description = `${quoteUntrusted(verb)} is unknown; use one of ${VERBS.join(", ")}`;
    throw invalidArgument([{ field: "verb", description }]);
  }
  if (target === "*") return { verb, namespace: "*", service: "*" };
  const [namespace = "", service = "", ...rest] = target.split("/");
  if (isName(namespace) && (service === "*" || isName(service)) && rest.length === 0)
    return { verb, namespace, service };
  const description = `${quoteUntrusted(target)} must be NAMESPACE/SERVICE, NAMESPACE/* or *`;
  throw invalidArgument([{ field: "target", description }]);
}
