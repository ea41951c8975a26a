import type { ReplicaRun } from "../../shared/core/origin.ts";
import {
  type Attachment,
  FINAL_GENERATION,
  type InstanceState,
  joinStates,
  type ProcessState,
} from "./instance-state.ts";
import type { InstanceRecord } from "./record.ts";

/**
 * A replica that loses contact with an owner adopts its instances and may expire them. These writes are guesses, but
 * have higher version numbers than the owner's. An owner that still has contact with the client therefore writes an
 * even higher version before it applies the merged state.
 */

/** Whether the attachment was written by a replica that had no contact with the client. */
export function isGuess({ isSuspect, isProvisional }: Attachment): boolean {
  return isSuspect || isProvisional === true;
}

/** Returns the record's process from a merged state, if a guess has replaced or ended its attachment. */
export function findGuess(
  { process }: InstanceRecord,
  [newest]: InstanceState,
): ProcessState | undefined {
  if (newest?.registrationId !== process.registrationId) return undefined;
  const { attachment, end } = newest;
  const { instance, owner } = process.attachment;
  // A guess never raises the generation. A higher generation means that the client itself has reconnected.
  if (attachment === undefined) return end?.generation === instance.generation ? newest : undefined;
  const isTaken =
    attachment.instance.generation === instance.generation &&
    attachment.owner.replicaId !== owner.replicaId;
  return isTaken && isGuess(attachment) ? newest : undefined;
}

/** Returns a state in which the owner overrides a guess; `undefined` if the owner has also lost the client. */
export function reclaimFromGuess(
  { process, group }: InstanceRecord,
  guess: ProcessState,
  self: ReplicaRun,
  nowMs: number,
): ProcessState | undefined {
  if (isGuess(process.attachment) || nowMs - group.renewedAtMs > group.leaseMs) return undefined;
  const adoption = (guess.attachment?.adoption ?? guess.end?.adoption ?? 0) + 1;
  return { ...guess, attachment: { ...process.attachment, adoption, owner: self, revision: 0 } };
}

/** Removes a peer's guess from the state that the peer sent, for an instance whose owner is still reachable. */
export function withoutPeerGuess(record: InstanceRecord, theirs: InstanceState): InstanceState {
  const { registrationId, attachment, end } = record.process;
  if (isGuess(attachment)) return theirs;
  const guess = findGuess(record, joinStates(record.state, theirs));
  const isOwnersEnd = guess?.attachment === undefined && guess?.end?.adoption === record.adoption;
  if (guess === undefined || isOwnersEnd) return theirs;
  return theirs.map((one) =>
    one.registrationId === registrationId ? { ...one, attachment, end } : one,
  );
}

/**
 * Whether a manual registration was sent again here after another replica had ended or superseded it. If so, this
 * replica mistook a new registration for a renewal of the old one.
 */
export function wasResentAfterEnd(
  { process }: InstanceRecord,
  state: InstanceState,
  repeatedHlc: number,
): boolean {
  const end = state.find(({ registrationId }) => registrationId === process.registrationId)?.end;
  return (
    end?.generation === FINAL_GENERATION && repeatedHlc > Math.max(end.hlc, state[0]?.firstHlc ?? 0)
  );
}
