import type { RemovalReason } from "../model/endpoint.ts";
import type { Instance, ServiceDefaults } from "../model/instance.ts";
import type { RegistrationId } from "../model/names.ts";
import type { Origin } from "../model/origin.ts";

/** A client's lease at one replica. Only that replica writes it; each write increments `revision`. */
export interface Attachment {
  /** With the generation, which the client increments at each attach. */
  readonly instance: Instance;
  readonly defaults: ServiceDefaults | undefined;
  /** Incremented each time that a replica takes the lease over from another one. */
  readonly adoption: number;
  readonly owner: Origin;
  readonly revision: number;
  /** Its lease ran out, and self-preservation keeps it. */
  readonly isSuspect: boolean;
  /** Its owner renews it in place of a client that may be speaking to another replica, as for Consul's services. */
  readonly isProvisional?: boolean | undefined;
}

/** The operators' decision, which any replica writes. */
export interface Decision {
  readonly revision: number;
  readonly isDraining: boolean;
}

/** The attachments up to this one are over. */
export interface End {
  /** `FOR_GOOD`: the process may not attach again. */
  readonly generation: number;
  readonly adoption: number;
  readonly reason: RemovalReason;
  /** When, in hybrid logical time. */
  readonly hlc: number;
}

export const FOR_GOOD = Number.MAX_SAFE_INTEGER;

/** One process of an instance. Each field only grows, in its own order, whichever replica writes it. */
export interface ProcessState {
  readonly registrationId: RegistrationId;
  /** Of its first registration at any replica, the earliest; 0 when only its end is known. */
  readonly firstHlc: number;
  /** The latest one; `undefined` when it is over, or unknown. */
  readonly attachment: Attachment | undefined;
  readonly decision: Decision;
  readonly end: End | undefined;
}

/** A process that agents use. */
export type ServedProcess = ProcessState & { readonly attachment: Attachment };

/** All that replicas know of one instance id: its processes, the newest first. */
export type InstanceState = readonly ProcessState[];

export const UNDECIDED: Decision = { revision: 0, isDraining: false };

/** The process that agents use: the newest one, unless it is over. Older ones are superseded. */
export function served(state: InstanceState): ServedProcess | undefined {
  const newest = state[0];
  return newest?.attachment === undefined ? undefined : (newest as ServedProcess);
}

/**
 * Merges what two replicas know: associative, commutative and idempotent, so that lost, repeated and reordered
 * messages do not matter.
 * @returns `ours` itself when `theirs` adds nothing
 */
export function join(ours: InstanceState, theirs: InstanceState): InstanceState {
  let joined: ProcessState[] | undefined;
  for (const process of theirs) {
    const at = ours.findIndex(({ registrationId }) => registrationId === process.registrationId);
    const known = ours[at];
    const both = known === undefined ? process : joinProcess(known, process);
    if (both === known) continue;
    joined ??= [...ours];
    if (known === undefined) joined.push(both);
    else joined[at] = both;
  }
  return joined?.sort((a, b) => compareProcesses(b, a)) ?? ours;
}

/** Ends every process that a newer one has replaced: `served` no longer gives it, and it may not attach again. */
export function superseding(state: InstanceState): InstanceState {
  if (state.length < 2) return state;
  const [newest] = state;
  const isReplaced = (process: ProcessState) =>
    process !== newest && process.end?.generation !== FOR_GOOD;
  if (newest === undefined || !state.some(isReplaced)) return state;
  const end: End = {
    generation: FOR_GOOD,
    adoption: 0,
    reason: "superseded",
    hlc: newest.firstHlc,
  };
  return state.map((process) =>
    isReplaced(process) ? { ...process, attachment: undefined, end } : process,
  );
}

/** Which of two processes is newer: above 0 for `a`. Equal times are decided by the registration id. */
export function compareProcesses(
  a: Pick<ProcessState, "firstHlc" | "registrationId">,
  b: Pick<ProcessState, "firstHlc" | "registrationId">,
): number {
  return a.firstHlc - b.firstHlc || compareTexts(a.registrationId, b.registrationId);
}

/** Whether an attachment of this generation and adoption is over. */
export function isOver(generation: number, adoption: number, end: End | undefined): boolean {
  return end !== undefined && (generation - end.generation || adoption - end.adoption) <= 0;
}

function joinProcess(a: ProcessState, b: ProcessState): ProcessState {
  const firstHlc = Math.min(a.firstHlc, b.firstHlc);
  const decision = compareDecisions(a.decision, b.decision) >= 0 ? a.decision : b.decision;
  const end = compareEnds(a.end, b.end) >= 0 ? a.end : b.end;
  const latest = compareAttachments(a.attachment, b.attachment) >= 0 ? a.attachment : b.attachment;
  const isGone = latest !== undefined && isOver(latest.instance.generation, latest.adoption, end);
  const attachment = isGone ? undefined : latest;
  const isOurs = firstHlc === a.firstHlc && decision === a.decision && end === a.end;
  if (isOurs && attachment === a.attachment) return a;
  return { registrationId: a.registrationId, firstHlc, attachment, decision, end };
}

function compareAttachments(a: Attachment | undefined, b: Attachment | undefined): number {
  if (a === undefined || b === undefined) return Number(a !== undefined) - Number(b !== undefined);
  return (
    a.instance.generation - b.instance.generation ||
    a.adoption - b.adoption ||
    // One attachment at two replicas, for example after a lost answer: any choice that all share will do.
    compareTexts(a.owner.replicaId, b.owner.replicaId) ||
    a.owner.epoch - b.owner.epoch ||
    a.revision - b.revision
  );
}

/** Of two decisions at once the drain wins: that is safe. */
function compareDecisions(a: Decision, b: Decision): number {
  return a.revision - b.revision || Number(a.isDraining) - Number(b.isDraining);
}

function compareEnds(a: End | undefined, b: End | undefined): number {
  if (a === undefined || b === undefined) return Number(a !== undefined) - Number(b !== undefined);
  return (
    a.generation - b.generation ||
    a.adoption - b.adoption ||
    compareTexts(a.reason, b.reason) ||
    a.hlc - b.hlc
  );
}

function compareTexts(a: string, b: string): number {
  if (a === b) return 0;
  return a > b ? 1 : -1;
}
