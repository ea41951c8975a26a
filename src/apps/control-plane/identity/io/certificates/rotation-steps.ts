import type { MeshError } from "../../../../../shared/core/mesh-error.ts";
import { quoteUntrusted } from "../../../../../shared/core/text.ts";
import { invalidArgument } from "../../../../../shared/core/violations.ts";
import {
  type Authority,
  activeRoot,
  deadlineBaseTimeMs,
  issuingRoot,
  LEAF_LIFE,
  trustedRoots,
} from "../../core/authority.ts";
import { withNewGeneration, withRotationFinished } from "../../core/rotation.ts";
import type { CertAndKey, Signer } from "../../signer.ts";
import type { UnlockedAuthority } from "../state/sealed-secrets.ts";
import { rotateAuthorityRoot } from "./roots.ts";

export interface RotationRequest {
  /** The rotation step: `root`, `compromised`, `finish` or `issuers`. */
  readonly step: string;
  readonly own: CertAndKey | undefined;
  readonly leafLifeMs: number | undefined;
}

export interface RotationContext {
  readonly sign: Signer;
  readonly nowMs: number;
  /** Generates a replacement for this replica's key. @returns the new public key */
  readonly nextKey: () => Promise<string>;
}

/** @throws MeshError INVALID_ARGUMENT */
export async function applyRotationStep(
  open: UnlockedAuthority,
  { step, own, leafLifeMs }: RotationRequest,
  { sign, nowMs: wallMs, nextKey }: RotationContext,
): Promise<UnlockedAuthority> {
  const nowMs = deadlineBaseTimeMs(open.authority, wallMs);
  checkLeafLife(leafLifeMs);
  const isRoot = step === "root" || step === "compromised";
  if (!isRoot && step !== "issuers" && step !== "finish")
    throw wrong("step", `${quoteUntrusted(step)} is none of root, compromised, finish, issuers`);
  if (!isRoot && own !== undefined) throw wrong("ca_cert", "is for a new root only");
  if (isRoot && own === undefined && activeRoot(open.authority).isOwn)
    throw wrong(
      "ca_cert",
      "the root is the team's own CA; give the next one with --ca-cert and --ca-key",
    );
  let next = open;
  const isCompromised = step === "compromised";
  // A sole replica cannot be revoked, so replace its key, which may have been stolen.
  const isAlone = isCompromised && open.authority.replicas.length === 1;
  const replicaKey = isAlone ? await nextKey() : undefined;
  if (isRoot)
    next = await rotateAuthorityRoot(open, { own, sign, nowMs, isCompromised, replicaKey });
  if (step === "finish") next = { ...open, authority: withRotationFinished(open.authority, nowMs) };
  if (step !== "issuers" && leafLifeMs === undefined) return next;
  return { ...next, authority: withNewGeneration(next.authority, nowMs, leafLifeMs) };
}

/** @throws MeshError INVALID_ARGUMENT */
export function checkLeafLife(ms: number = LEAF_LIFE.defaultMs): void {
  if (ms < LEAF_LIFE.minMs || ms > LEAF_LIFE.maxMs)
    throw wrong("certificate_ttl", "must be 5 s..30 days");
}

export function rotationNotes(step: string, authority: Authority, nowMs: number): string[] {
  const at = (ms = 0): string => new Date(ms).toISOString().replace(/\.\d+Z$/, "Z");
  const [former, active] = [trustedRoots(authority)[0], activeRoot(authority)];
  const ids = authority.replicas.map(({ replicaId }) => replicaId);
  if (step === "compromised")
    return [
      ids.length === 1
        ? `the replica ${ids[0]} has a new replica-key.pem; make a new backup`
        : `the replicas ${ids.join(", ")} hold the new root; if the files of one were stolen, run \`weir token revoke replica/ID\` and rotate again`,
    ];
  if (step === "finish" && former !== active)
    return [
      `members move to the new root now, so the former one stays trusted until ${at(former?.untilMs)}; --finish again ends that at once`,
    ];
  if (step !== "root" || issuingRoot(authority, nowMs) === active) return [];
  return [
    `the former CA cannot vouch for the new one, so it certifies members until ${at(active.waitsUntilMs)}, when all know both`,
  ];
}

function wrong(field: string, description: string): MeshError {
  return invalidArgument([{ field, description }]);
}
