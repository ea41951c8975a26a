import type { PolicyChangeInput, PolicyService } from "../../../api/policy-service.ts";
import { pageOf } from "../../../registry/page.ts";
import {
  type PolicyRevision,
  policyKey,
  policyViolations,
} from "../../../routing/core/service-policy.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../../../shared/core/names.ts";
import { resourceKey, serviceOfResource } from "../../../shared/core/resource.ts";
import { invalidArgument } from "../../../shared/core/violations.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Revision } from "../resources/core/revision.ts";
import type { Resources } from "../resources/resources.ts";
import type { Guard } from "../rights/guard.ts";
import { POLICY, type PolicySpec } from "./policy-kind.ts";

/** Implements `PolicyService` (`weir policy`), which edits only the `balancing` field of Policy resources. */
export function policyAccess(guard: Guard, resources: Resources): PolicyService {
  const historyOf = (key: ServiceKey): PolicyRevision[] =>
    resources.store.history.of(resourceKey(POLICY.name, key)).map(toPolicyRevision);
  const missing = (key: ServiceKey): never => {
    resources.checkMissing(resourceKey(POLICY.name, key));
    return noPolicy(key);
  };
  const set = async (
    caller: Principal,
    key: ServiceKey,
    balancing: string | undefined,
    change: PolicyChangeInput,
  ): Promise<PolicyRevision> => {
    const edit = ({ balancing: former, ...rest }: PolicySpec = {}): PolicySpec | undefined => {
      if (balancing !== undefined) return { ...rest, balancing };
      if (former === undefined) missing(key);
      return Object.keys(rest).length === 0 ? undefined : rest;
    };
    const request = { ...change, changedBy: caller.name };
    const stored = toPolicyRevision((await resources.update(POLICY, key, edit, request)).revision);
    if (!change.isValidateOnly) return stored;
    const [present] = historyOf(key);
    const { revision = 0, changedAtMs = 0 } = present?.policy === undefined ? {} : present;
    return { ...stored, revision, changedAtMs };
  };
  return {
    get warning() {
      return resources.warning;
    },
    async apply(caller, policy, change) {
      guard.allow(caller, "policy", policyKey(policy), "apply Policy");
      const violations = policyViolations(policy, "policy");
      if (violations !== undefined) throw invalidArgument(violations);
      return set(caller, policyKey(policy), policy.balancing, change);
    },
    get(caller, key) {
      guard.allow(caller, "list", key);
      const [newest] = historyOf(key);
      return newest?.policy === undefined ? missing(key) : newest;
    },
    list(caller, namespace, page) {
      guard.allowAll(caller, "list", namespace);
      return pageOf(policiesIn(resources, namespace), ({ key }) => key, page);
    },
    async delete(caller, key, change) {
      guard.allow(caller, "policy", key, "delete Policy");
      await set(caller, key, undefined, change);
    },
    async history(caller, key) {
      guard.allow(caller, "list", key);
      const history = historyOf(key);
      return history.length === 0 ? missing(key) : history;
    },
    async rollback(caller, key, revision, change) {
      guard.allow(caller, "policy", key, "roll back Policy");
      return set(caller, key, balancingAt(historyOf(key), key, revision), change);
    },
  };
}

function policiesIn({ store }: Resources, namespace: string): PolicyRevision[] {
  const prefix = namespace === "" ? `${POLICY.name}/` : `${POLICY.name}/${namespace}/`;
  const revisions = store.history.list().filter(({ key }) => key.startsWith(prefix));
  return revisions.map(toPolicyRevision).filter(({ policy }) => policy !== undefined);
}

function balancingAt(
  history: readonly PolicyRevision[],
  key: ServiceKey,
  revision: number,
): string {
  if (history.length === 0) noPolicy(key);
  const found = history.find((one) => one.revision === revision);
  if (found?.policy !== undefined) return found.policy.balancing;
  const what = found === undefined ? "is not kept" : "deleted the policy, or set no balancing";
  const message = `revision ${revision} of the policy of ${key} ${what}; \`weir policy history\` lists those that are there`;
  throw new MeshError("POLICY_NOT_FOUND", message);
}

export function toPolicyRevision({ spec = "{}", ...revision }: Revision): PolicyRevision {
  const key = serviceOfResource(revision.key);
  const { balancing } = JSON.parse(spec) as PolicySpec;
  const policy = balancing === undefined ? undefined : { ...splitServiceKey(key), balancing };
  return { ...revision, key, policy };
}

function noPolicy(key: ServiceKey): never {
  throw new MeshError(
    "POLICY_NOT_FOUND",
    `${key} has no policy; \`weir policy apply\` gives it one`,
  );
}
