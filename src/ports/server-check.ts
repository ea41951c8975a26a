import type { MeshIdentity } from "./mesh-identity.ts";

/** Something that is wrong, as `weir check` says it. */
export interface CheckFinding {
  /** The kind of fault: see docs/checks.md. */
  readonly id: string;
  readonly severity: "error" | "warning" | "info";
  /** The thing that is wrong, for example `default/orders`. */
  readonly subject: string;
  readonly what: string;
  readonly why: string;
  /** The command or configuration line that repairs it. */
  readonly fix: string;
}

/**
 * Checks a server from outside, on its own machine.
 * @param address of its gRPC port
 * @param member the replica's own identity, in an initialised cluster
 * @returns errors first @throws MeshError when it cannot
 */
export type ServerCheck = (
  address: string,
  isTls: boolean,
  member?: MeshIdentity,
) => Promise<readonly CheckFinding[]>;
