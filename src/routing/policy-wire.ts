import { type PolicyStore, PolicyStoreProblem } from "../gen/weir/v1/admin.ts";
import type { Policy, PolicyRevision as PolicyRevisionMessage } from "../gen/weir/v1/policy.ts";
import { splitServiceKey } from "../shared/core/names.ts";
import type { PolicyStoreState } from "../shared/nats/policy-store.ts";
import { convert, enumShape } from "../shared/wire/shape.ts";
import type { PolicyRevision } from "./core/service-policy.ts";

export function policyToWire(revision: PolicyRevision): Policy {
  const { namespace, service } = splitServiceKey(revision.key);
  return {
    namespace,
    service,
    balancing: revision.policy?.balancing ?? "",
    etag: revision.policy === undefined ? "" : revision.etag,
    revision: BigInt(revision.revision),
    changedAt: revision.changedAtMs === 0 ? undefined : new Date(revision.changedAtMs),
    changedBy: revision.changedBy,
  };
}

export function policyRevisionToWire(revision: PolicyRevision): PolicyRevisionMessage {
  return { policy: policyToWire(revision), deleted: revision.policy === undefined };
}

const STORE_PROBLEM = enumShape(PolicyStoreProblem, "POLICY_STORE_PROBLEM", "other");

/** `note` stays empty, because the API sends notes with the responses to changes. */
export const POLICY_STORE = convert<PolicyStore, PolicyStoreState>(
  ({ kind, location, writable, problem, problemKind, copies, currentCopies, serverCount }) => ({
    kind: kind === "file" || kind === "nats" ? kind : "memory",
    where: location,
    isWritable: writable,
    problem,
    note: "",
    ...(problem !== "" && { problemKind: STORE_PROBLEM.read(problemKind) }),
    ...(copies > 0 && { copies: { wanted: copies, current: currentCopies, serverCount } }),
  }),
  ({ kind, where, isWritable, problem, problemKind = "other", copies }) => ({
    kind,
    location: where,
    writable: isWritable,
    problem,
    problemKind: problem === "" ? 0 : STORE_PROBLEM.write(problemKind),
    copies: copies?.wanted ?? 0,
    currentCopies: copies?.current ?? 0,
    serverCount: copies?.serverCount ?? 0,
  }),
);
