import { hash64 } from "../model/hash.ts";
import { formatAddress, type Instance } from "../model/instance.ts";
import { machineOf, withMachineTag } from "../model/machine-tag.ts";
import type { RegistrationId, ServiceKey } from "../model/names.ts";
import {
  compareProcesses,
  FOR_GOOD,
  type InstanceState,
  type ProcessState,
  served,
} from "./instance-state.ts";
import { MAX_FORMER } from "./record.ts";

/**
 * Under which id a process registers, and where it stands among the processes of its instance id. They are ordered by their
 * first registration at any replica, also after one of them was superseded and has returned.
 */

const DERIVED = "derived-";

/**
 * The id of a process that has returned holds its first registration, because replicas and files of every release keep
 * the id unchanged. The width is fixed, so that such ids sort as their times do.
 */
const RETURNED = /^derived-r([0-9a-z]{11})/;

export interface Identity {
  readonly registrationId: RegistrationId;
  /**
   * The date of a process that returns: just after the one that superseded it, and so before every process that
   * started later, even at a replica that has not been heard since.
   */
  readonly returnsAtHlc?: number;
}

export interface Claim {
  /** The first registration, as its client says. */
  readonly firstHlc: number | undefined;
  /** Whether all replicas are heard; if not, a silent process may be attached to one of the others. */
  readonly hearsAll: () => boolean;
}

/**
 * A process registers under its own id. A manual registration has none: its id is derived from its content, so that repeating
 * it changes nothing. After such a registration has ended, and for a process that returns, a new id lets it register at once.
 */
export function identityOf(
  key: ServiceKey,
  instance: Instance,
  state: InstanceState,
  claim: Claim,
): Identity {
  const { registrationId } = instance;
  const holder = served(state);
  if (registrationId === "") {
    const isRepeated =
      holder?.registrationId.startsWith(DERIVED) === true &&
      isSamePlace(holder.attachment.instance, instance);
    return { registrationId: isRepeated ? holder.registrationId : derive(key, instance, state) };
  }
  const [newest] = state;
  const startHlc = startOfSuperseded(registrationId, state, claim);
  if (
    newest === undefined ||
    startHlc === undefined ||
    mayBeAttachedElsewhere(newest, startHlc, claim)
  )
    return { registrationId };
  if (holder !== undefined) {
    const holderStartHlc = startInId(holder.registrationId) ?? holder.firstHlc;
    // The response to its last attempt was lost.
    if (holderStartHlc === startHlc && isSamePlace(holder.attachment.instance, instance))
      return { registrationId: holder.registrationId };
    // A service's last instance is kept for a day after its death, and must not displace a live process for so long.
    const isSilent = holder.attachment.isSuspect && claim.hearsAll();
    if (holderStartHlc >= startHlc && !isSilent) return { registrationId };
  }
  const mark = `r${startHlc.toString(36).padStart(11, "0")}`;
  return { registrationId: derive(key, instance, state, mark), returnsAtHlc: newest.firstHlc + 1 };
}

/** After a restart, a replica may know of a later process only by an operator's decision in its journal. */
function mayBeAttachedElsewhere(newest: ProcessState, startHlc: number, claim: Claim): boolean {
  const { attachment, end, registrationId, firstHlc } = newest;
  if (attachment !== undefined || end !== undefined) return false;
  return (startInId(registrationId) ?? firstHlc) >= startHlc && !claim.hearsAll();
}

/** The first registration of a process that a newer one has superseded; `undefined` for any other process. */
function startOfSuperseded(
  registrationId: RegistrationId,
  state: InstanceState,
  claim: Claim,
): number | undefined {
  const [newest] = state;
  const own = state.find((process) => process.registrationId === registrationId);
  const firstHlc = own?.firstHlc ?? claim.firstHlc;
  if (newest === undefined || firstHlc === undefined) return undefined;
  const isSuperseded =
    own?.end?.generation === FOR_GOOD
      ? own.end.reason === "superseded"
      : compareProcesses({ firstHlc, registrationId }, newest) < 0;
  return isSuperseded ? (startInId(registrationId) ?? firstHlc) : undefined;
}

function startInId(registrationId: RegistrationId): number | undefined {
  const digits = RETURNED.exec(registrationId)?.[1];
  return digits === undefined ? undefined : Number.parseInt(digits, 36);
}

function derive(
  key: ServiceKey,
  instance: Instance,
  state: InstanceState,
  mark = "",
): RegistrationId {
  const ports = instance.ports.map(({ name, port }) => `${name}:${port}`).join(",");
  let attempt = `${key}/${instance.id}/${formatAddress(instance.address, 0)}/${ports}/${instance.registrationId}`;
  // The first ids are forgotten here by now, but another replica or the journal may know that they ended.
  if (state.length > MAX_FORMER) attempt = `${attempt}/${state[0]?.registrationId}`;
  for (;;) {
    const derived = `${DERIVED}${mark}${hash64(attempt).toString(16)}`;
    const id = withMachineTag(derived, machineOf(instance.registrationId)) as RegistrationId;
    const known = state.find(({ registrationId }) => registrationId === id);
    if (known?.end === undefined || known.attachment !== undefined) return id;
    // Longer each time: several processes may have ended at one time, by one successor.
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
