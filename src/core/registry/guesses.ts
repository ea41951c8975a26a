import type { Origin } from "../model/origin.ts";
import {
  type Attachment,
  FOR_GOOD,
  type InstanceState,
  join,
  type ProcessState,
} from "./instance-state.ts";
import type { InstanceRecord } from "./record.ts";

/**
 * A replica that does not hear an owner adopts its instances, and may let them expire. These are guesses, and their numbers
 * are higher than the owner's. So an owner that still hears the client writes higher ones again, before it applies anything.
 */

/** The replica that wrote it did not hear the client. */
export function isGuess({ isSuspect, isProvisional }: Attachment): boolean {
  return isSuspect || isProvisional === true;
}

/** The record's process in a merged state, if a guess has replaced or ended its attachment there. */
export function guessAbout(
  { process }: InstanceRecord,
  [newest]: InstanceState,
): ProcessState | undefined {
  if (newest?.registrationId !== process.registrationId) return undefined;
  const { attachment, end } = newest;
  const { instance, owner } = process.attachment;
  // A higher generation means that the client itself has moved.
  if (attachment === undefined) return end?.generation === instance.generation ? newest : undefined;
  const isTaken =
    attachment.instance.generation === instance.generation &&
    attachment.owner.replicaId !== owner.replicaId;
  return isTaken && isGuess(attachment) ? newest : undefined;
}

/** The owner's attachment above a guess; `undefined` when the owner does not hear the client either. */
export function reclaimed(
  { process, group }: InstanceRecord,
  guess: ProcessState,
  self: Origin,
  nowMs: number,
): ProcessState | undefined {
  if (isGuess(process.attachment) || nowMs - group.renewedAtMs > group.leaseMs) return undefined;
  const adoption = (guess.attachment?.adoption ?? guess.end?.adoption ?? 0) + 1;
  return { ...guess, attachment: { ...process.attachment, adoption, owner: self, revision: 0 } };
}

/** What a third replica says, without its guess about an instance whose owner can still answer for it. */
export function withoutGuess(record: InstanceRecord, theirs: InstanceState): InstanceState {
  const { registrationId, attachment, end } = record.process;
  if (isGuess(attachment)) return theirs;
  const guess = guessAbout(record, join(record.state, theirs));
  const isOwnersEnd = guess?.attachment === undefined && guess?.end?.adoption === record.adoption;
  if (guess === undefined || isOwnersEnd) return theirs;
  return theirs.map((one) =>
    one.registrationId === registrationId ? { ...one, attachment, end } : one,
  );
}

/**
 * Whether a manual registration was repeated after it was ended or superseded elsewhere. This replica took it for
 * the old one then; a replica that knew would have taken it for a new one.
 */
export function isRepeatedSince(
  { process }: InstanceRecord,
  state: InstanceState,
  repeatedHlc: number,
): boolean {
  const end = state.find(({ registrationId }) => registrationId === process.registrationId)?.end;
  return end?.generation === FOR_GOOD && repeatedHlc > Math.max(end.hlc, state[0]?.firstHlc ?? 0);
}
