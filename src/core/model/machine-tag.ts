import type { Endpoint } from "./endpoint.ts";
import { isThisMachine } from "./loopback.ts";

/**
 * A loopback address that is only a default is valid on one machine only, so its registration id ends in a tag of that machine.
 * The id carries it, because replicas and files of every release keep the id unchanged, and it is no data of the user's.
 */
const MARK = "@machine-";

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

/** Every request asks for its endpoint's machine. An endpoint that changes is a new object. */
const machines = new WeakMap<object, string>();

/** Whether the address of an endpoint would lead to another program on this machine. `false` where either machine is unknown. */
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
