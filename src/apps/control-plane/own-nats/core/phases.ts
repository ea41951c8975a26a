import { MIN_COPIES } from "./redundancy.ts";

/** Whether a NATS server runs, and whether the other replicas can connect to it as clients. */
export type ServerExposure = "public" | "private" | "off";

interface PhasePlan {
  /** The founder's standalone server. */
  readonly single: ServerExposure;
  readonly cluster: ServerExposure;
  /** The work on JetStream that the supervisor repeats during the phase. */
  readonly task: "none" | "migrate" | "await-migration" | "maintain";
}

/** What the supervisor runs in each phase. The README of `own-nats` describes the phases. */
export const PHASES = {
  seeding: { single: "private", cluster: "off", task: "none" },
  standalone: { single: "public", cluster: "off", task: "none" },
  preparing: { single: "public", cluster: "private", task: "migrate" },
  copying: { single: "private", cluster: "private", task: "migrate" },
  joining: { single: "off", cluster: "public", task: "await-migration" },
  clustered: { single: "off", cluster: "public", task: "maintain" },
  "awaiting-address": { single: "off", cluster: "off", task: "none" },
  replacing: { single: "off", cluster: "off", task: "none" },
  excluded: { single: "off", cluster: "off", task: "none" },
} as const satisfies Record<string, PhasePlan>;

export type OwnNatsPhase = keyof typeof PHASES;

/** The facts that determine the phase. The phase itself is never stored, so a restart resumes from the same facts. */
export interface PhaseInputs {
  /** A peer has proved that this replica no longer belongs to the cluster. */
  readonly isExcluded: boolean;
  readonly isFounder: boolean;
  readonly hasMoved: boolean;
  readonly memberCount: number;
  readonly isSeeded: boolean;
  readonly isFrozen: boolean;
  readonly hasClusterStore: boolean;
  readonly isAddressVerified: boolean;
  /** The CA state and the NATS store both name this replica's ID and address, and the store is not damaged. */
  readonly ownsMember: boolean;
}

export function phaseOf(observed: PhaseInputs): OwnNatsPhase {
  if (observed.isExcluded) return "excluded";
  if (observed.isFounder && !observed.hasMoved) return founderPhase(observed);
  // A new address may mean a copied disk, and two NATS servers with one name can lose acknowledged writes.
  if (!observed.isAddressVerified) return "awaiting-address";
  if (!observed.ownsMember) return "replacing";
  return observed.hasMoved ? "clustered" : "joining";
}

function founderPhase({
  isSeeded,
  isFrozen,
  memberCount,
  hasClusterStore,
}: PhaseInputs): OwnNatsPhase {
  if (!isSeeded) return "seeding";
  if (isFrozen) return "copying";
  return memberCount >= MIN_COPIES || hasClusterStore ? "preparing" : "standalone";
}
