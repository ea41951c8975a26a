import type { Endpoint } from "./endpoint.ts";
import type { Address } from "./instance.ts";
import { isThisMachine } from "./loopback.ts";

/**
 * Introduces the machine tag at the end of a registration id, which marks a loopback address as valid on one
 * machine only. The tag is in the id because every release preserves the id, and it is not user data.
 */
const MARK = "@machine-";

/** The tag of a loopback address on a machine that the replica cannot identify. No caller has this tag. */
export const UNIDENTIFIED_MACHINE = "0";

/** Returns the machine with which to tag an address; `""` if the address is valid on every machine. */
export function machineFor({ value }: Address, machine: string): string {
  return isThisMachine(value) ? machine : "";
}

/** @param machine `LocalNetwork.machine`; `""` adds no tag. */
export function withMachineTag(registrationId: string, machine: string): string {
  return machine === "" ? registrationId : `${registrationId}${MARK}${machine}`;
}

/** @returns `""` for an id without a tag. */
export function machineOf(registrationId: string): string {
  return registrationId.includes(MARK)
    ? (/@machine-([0-9a-f]{1,16})$/.exec(registrationId)?.[1] ?? "")
    : "";
}

/** Caches each endpoint's machine, which every request needs. Safe because endpoints are immutable. */
const machines = new WeakMap<object, string>();

/** Whether the endpoint has a loopback address on a different machine. `false` if either machine is unknown. */
export function isForeignLoopback(
  endpoint: Pick<Endpoint, "address" | "registrationId">,
  machine: string,
): boolean {
  let theirs = machines.get(endpoint);
  if (theirs === undefined) {
    theirs = machineOf(endpoint.registrationId);
    machines.set(endpoint, theirs);
  }
  return (
    theirs !== "" && machine !== "" && theirs !== machine && isThisMachine(endpoint.address.value)
  );
}
