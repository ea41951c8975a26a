import { MeshError, type MeshErrorCode } from "./mesh-error.ts";

const TRANSIENT: ReadonlySet<MeshErrorCode> = new Set([
  "UNREACHABLE",
  "TIMEOUT",
  "DRAINING",
  "NOT_SYNCED",
  "OVERLOADED",
]);

/** Whether the same request may succeed a moment later, or at another replica. */
export function isTransient(error: unknown): error is MeshError {
  return error instanceof MeshError && TRANSIENT.has(error.code);
}

/** Combines the failures at all replicas into one error. Of repeated message parts, only the last copy is kept. */
export function combineReplicaFailures(failures: readonly MeshError[]): MeshError {
  const { code = "UNREACHABLE" } = failures.find((one) => one.code !== "UNREACHABLE") ?? {};
  // Advice about an unreachable replica is wrong if another one has answered.
  const clauses = failures.flatMap((one) =>
    one.message.split("; ", one.code === "UNREACHABLE" && code !== "UNREACHABLE" ? 1 : undefined),
  );
  const distinct = clauses.filter((clause, i) => clauses.lastIndexOf(clause) === i);
  const address = failures[0]?.detail.info?.["address"];
  return new MeshError(
    code,
    distinct.join("; "),
    address === undefined ? {} : { info: { address } },
  );
}
