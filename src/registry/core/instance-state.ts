import type { RemovalReason } from "../../shared/core/endpoint.ts";
import type { Instance, ServiceDefaults } from "../../shared/core/instance.ts";
import type { RegistrationId } from "../../shared/core/names.ts";
import type { ReplicaRun } from "../../shared/core/origin.ts";
import { compareDecisions, type DrainDecision } from "./drain-decision.ts";

/** A client's lease at one replica. Only that replica writes it; each write increments `revision`. */
export interface Attachment {
  /** The registered instance, including the generation, which the client increments at each attach. */
  readonly instance: Instance;
  readonly defaults: ServiceDefaults | undefined;
  /** Incremented each time a replica takes over the lease from another replica. */
  readonly adoption: number;
  readonly owner: ReplicaRun;
  readonly revision: number;
  /** Whether the lease has run out and the instance is kept only by self-preservation. */
  readonly isSuspect: boolean;
  /** Whether the owner renews the lease on behalf of a client that may use another replica, as with Consul services. */
  readonly isProvisional?: boolean | undefined;
}

/** Marks a process's attachments as ended, up to a given generation and takeover count (`adoption`). */
export interface ProcessEnd {
  /** The last ended generation. `FINAL_GENERATION` means that the process may not attach again. */
  readonly generation: number;
  readonly adoption: number;
  readonly reason: RemovalReason;
  /** The time of the end, on the hybrid logical clock. */
  readonly hlc: number;
}

export const FINAL_GENERATION = Number.MAX_SAFE_INTEGER;

/** The replicated state of one process of an instance. Each field grows monotonically, whichever replica writes it. */
export interface ProcessState {
  readonly registrationId: RegistrationId;
  /** The time of the process's first registration at any replica; 0 if only its end is known. */
  readonly firstHlc: number;
  /** The latest attachment; `undefined` if it has ended or is unknown. */
  readonly attachment: Attachment | undefined;
  readonly decision: DrainDecision;
  readonly end: ProcessEnd | undefined;
}

/** A process with a live attachment, which agents can route to. */
export type ServedProcess = ProcessState & { readonly attachment: Attachment };

/** The replicated state of one instance id: its processes, newest first. */
export type InstanceState = readonly ProcessState[];

/** Returns the process that agents use: the newest process, unless it has ended. Older processes are superseded. */
export function servedProcessOf(state: InstanceState): ServedProcess | undefined {
  const newest = state[0];
  return newest?.attachment === undefined ? undefined : (newest as ServedProcess);
}

/**
 * Merges two replicas' states. Associative, commutative and idempotent, so lost, repeated and reordered messages do not
 * matter.
 * @returns `ours` itself if `theirs` adds nothing
 */
export function joinStates(ours: InstanceState, theirs: InstanceState): InstanceState {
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

/** Marks every process except the newest as superseded, so that it cannot attach again. */
export function supersedeOlderProcesses(state: InstanceState): InstanceState {
  if (state.length < 2) return state;
  const [newest] = state;
  const isReplaced = (process: ProcessState) =>
    process !== newest && process.end?.generation !== FINAL_GENERATION;
  if (newest === undefined || !state.some(isReplaced)) return state;
  const end: ProcessEnd = {
    generation: FINAL_GENERATION,
    adoption: 0,
    reason: "superseded",
    hlc: newest.firstHlc,
  };
  return state.map((process) =>
    isReplaced(process) ? { ...process, attachment: undefined, end } : process,
  );
}

/** Compares processes by first registration, then by registration id. Positive if `a` is newer. */
export function compareProcesses(
  a: Pick<ProcessState, "firstHlc" | "registrationId">,
  b: Pick<ProcessState, "firstHlc" | "registrationId">,
): number {
  return a.firstHlc - b.firstHlc || compareTexts(a.registrationId, b.registrationId);
}

export function hasAttachmentEnded(
  generation: number,
  adoption: number,
  end: ProcessEnd | undefined,
): boolean {
  return end !== undefined && (generation - end.generation || adoption - end.adoption) <= 0;
}

function joinProcess(a: ProcessState, b: ProcessState): ProcessState {
  const firstHlc = Math.min(a.firstHlc, b.firstHlc);
  const decision = compareDecisions(a.decision, b.decision) >= 0 ? a.decision : b.decision;
  const end = compareEnds(a.end, b.end) >= 0 ? a.end : b.end;
  const latest = compareAttachments(a.attachment, b.attachment) >= 0 ? a.attachment : b.attachment;
  const isGone =
    latest !== undefined && hasAttachmentEnded(latest.instance.generation, latest.adoption, end);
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
    // Two replicas can own the same attachment, for example after a lost response. Any consistent tie-break works.
    compareTexts(a.owner.replicaId, b.owner.replicaId) ||
    a.owner.epoch - b.owner.epoch ||
    a.revision - b.revision
  );
}

function compareEnds(a: ProcessEnd | undefined, b: ProcessEnd | undefined): number {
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
