import { hash64 } from "../../shared/core/hash.ts";
import { formatAddress, type Instance } from "../../shared/core/instance.ts";
import { machineFor, machineOf, withMachineTag } from "../../shared/core/machine-tag.ts";
import type { RegistrationId, ServiceKey } from "../../shared/core/names.ts";
import {
  compareProcesses,
  FINAL_GENERATION,
  type InstanceState,
  type ProcessState,
  servedProcessOf,
} from "./instance-state.ts";
import { MAX_FORMER_PROCESSES } from "./record.ts";

/**
 * Determines a process's registration id, and its order among the processes of its instance id. Processes are ordered
 * by their first registration at any replica, even after one was superseded and has returned.
 */

const DERIVED = "derived-";

/**
 * Matches the id of a superseded process that registered again. The id holds the first registration time, because
 * replicas of every release preserve ids. The fixed width makes these ids sort by time. Three more characters tell apart
 * processes with the same time, such as two successors of a future-dated process. With a machine tag, an id has no room for more.
 * The ids of 0.4.0 lack this fingerprint, and continue with a hexadecimal digit. A fingerprint never begins with one.
 */
const RETURNED = /^derived-(r([0-9a-z]{11})(?:[g-z][0-9a-z]{2})?)/;

const FIRST_FINGERPRINT = Number.parseInt("g00", 36);
const FINGERPRINT_COUNT = 36 ** 3 - FIRST_FINGERPRINT;

export interface RegistrationIdChoice {
  readonly registrationId: RegistrationId;
  /**
   * The timestamp for a superseded process that registers again. It is just after the successor's, so the process stays
   * older than every process that started later, even at an unreachable replica.
   */
  readonly returnsAtHlc?: number;
}

export interface RegistrationClaim {
  /** The time of the process's first registration, as claimed by the client. */
  readonly firstHlc: number | undefined;
  /** Whether all replicas are reachable. If not, a silent process may be attached to another replica. */
  readonly hearsAll: () => boolean;
}

/**
 * Chooses the registration id, normally the client's own. A manual registration gets an id derived from its content, so
 * repeating it is idempotent. An ended manual registration or a returning process gets a new id, so that it can
 * register immediately.
 */
export function chooseRegistrationId(
  key: ServiceKey,
  instance: Instance,
  state: InstanceState,
  claim: RegistrationClaim,
  machine = "",
): RegistrationIdChoice {
  const { registrationId } = instance;
  const holder = servedProcessOf(state);
  if (registrationId === "") {
    const isRepeated =
      holder?.registrationId.startsWith(DERIVED) === true &&
      isSamePlace(holder.attachment.instance, instance);
    if (isRepeated) return { registrationId: holder.registrationId };
    return { registrationId: derive(key, instance, state, machineFor(instance.address, machine)) };
  }
  const [newest] = state;
  const startHlc = startOfSuperseded(registrationId, state, claim);
  if (
    newest === undefined ||
    startHlc === undefined ||
    mayBeAttachedElsewhere(newest, startHlc, claim)
  )
    return { registrationId };
  const mark = markFor(registrationId, startHlc);
  if (holder !== undefined) {
    // The process has already registered again, but the response to that attempt was lost.
    if (hasMark(holder.registrationId, mark) && isSamePlace(holder.attachment.instance, instance))
      return { registrationId: holder.registrationId };
    const holderStartHlc = startInId(holder.registrationId) ?? holder.firstHlc;
    // A service's last instance is kept for a day after it dies, and must not block a live process for that long.
    const isSilent = holder.attachment.isSuspect && claim.hearsAll();
    if (holderStartHlc >= startHlc && !isSilent) return { registrationId };
  }
  return {
    registrationId: derive(key, instance, state, machineOf(registrationId), mark),
    returnsAtHlc: newest.firstHlc + 1,
  };
}

/** Whether a later process may be live at an unreachable replica. Only its journaled drain state is known here. */
function mayBeAttachedElsewhere(
  newest: ProcessState,
  startHlc: number,
  claim: RegistrationClaim,
): boolean {
  const { attachment, end, registrationId, firstHlc } = newest;
  if (attachment !== undefined || end !== undefined) return false;
  return (startInId(registrationId) ?? firstHlc) >= startHlc && !claim.hearsAll();
}

/** Returns the first registration time of a superseded process; `undefined` if the process is not superseded. */
function startOfSuperseded(
  registrationId: RegistrationId,
  state: InstanceState,
  claim: RegistrationClaim,
): number | undefined {
  const [newest] = state;
  const own = state.find((process) => process.registrationId === registrationId);
  const firstHlc = own?.firstHlc ?? claim.firstHlc;
  if (newest === undefined || firstHlc === undefined) return undefined;
  const isSuperseded =
    own?.end?.generation === FINAL_GENERATION
      ? own.end.reason === "superseded"
      : compareProcesses({ firstHlc, registrationId }, newest) < 0;
  return isSuperseded ? (startInId(registrationId) ?? firstHlc) : undefined;
}

/** Whether a superseded process got this id when it registered again. Its timestamp is earlier than that registration. */
export function hasReturned(registrationId: RegistrationId): boolean {
  return RETURNED.test(registrationId);
}

/** Returns the part of an id that a process keeps however often it returns. */
function markInId(registrationId: RegistrationId): string | undefined {
  return RETURNED.exec(registrationId)?.[1];
}

/** An id without a fingerprint matches by its time alone. */
function hasMark(registrationId: RegistrationId, mark: string): boolean {
  const own = markInId(registrationId);
  return own !== undefined && mark.startsWith(own);
}

function markFor(registrationId: RegistrationId, startHlc: number): string {
  const offset = Number(hash64(registrationId) % BigInt(FINGERPRINT_COUNT));
  const fingerprint = (FIRST_FINGERPRINT + offset).toString(36);
  return markInId(registrationId) ?? `r${startHlc.toString(36).padStart(11, "0")}${fingerprint}`;
}

function startInId(registrationId: RegistrationId): number | undefined {
  const digits = RETURNED.exec(registrationId)?.[2];
  return digits === undefined ? undefined : Number.parseInt(digits, 36);
}

function derive(
  key: ServiceKey,
  instance: Instance,
  state: InstanceState,
  machine: string,
  mark = "",
): RegistrationId {
  const ports = instance.ports.map(({ name, port }) => `${name}:${port}`).join(",");
  let attempt = `${key}/${instance.id}/${formatAddress(instance.address, 0)}/${ports}/${instance.registrationId}`;
  // Old ids may have been trimmed from `state`, while a peer or the journal still knows them as ended. Mix in the
  // newest id, so that those ids are not derived again.
  if (state.length > MAX_FORMER_PROCESSES) attempt = `${attempt}/${state[0]?.registrationId}`;
  for (;;) {
    const derived = `${DERIVED}${mark}${hash64(attempt).toString(16)}`;
    const id = withMachineTag(derived, machine) as RegistrationId;
    const known = state.find(({ registrationId }) => registrationId === id);
    if (known?.end === undefined || known.attachment !== undefined) return id;
    // This id has ended too, so derive another. Append to `attempt`, because several ids may share an end time.
    attempt = `${attempt}/${known.end.hlc}`;
  }
}

function isSamePlace({ address, ports }: Instance, other: Instance): boolean {
  return (
    address.value === other.address.value &&
    ports.length === other.ports.length &&
    ports.every(
      ({ name, port }, at) => name === other.ports[at]?.name && port === other.ports[at].port,
    )
  );
}
