import { isIP } from "node:net";
import { hostOf, joinHostPort } from "../../../../shared/core/host-port.ts";
import { isLoopback } from "../../../../shared/core/loopback.ts";
import { quoteUntrusted } from "../../../../shared/core/text.ts";
import { invalidArgument } from "../../../../shared/core/violations.ts";
import type { RegistryHttpRequest } from "../http/registry-http.ts";
import type { ApplicationHost } from "./check-definition.ts";
import type { ConsulRegistration } from "./registration.ts";

/**
 * In Consul, each machine has its own agent, and IDs are unique only per agent. In Weir, all machines share the
 * replicas, so these rules decide which machine's service an ID refers to. They provide no security: a caller may name
 * any machine.
 */

export interface CallerMachine extends ApplicationHost {
  /** Whether the caller runs on this replica's machine, or behind a proxy on that machine. */
  readonly isLocal: boolean;
  /** The request named the machine with `?node=`. */
  readonly isNamed: boolean;
}

const isLoopbackHost = (host: string): boolean => isLoopback(joinHostPort(host, 0));

/** @param here the host at which others reach this machine */
export function callerMachineOf(
  {
    caller,
    forwardedFor = "",
    query,
  }: Pick<RegistryHttpRequest, "caller" | "forwardedFor" | "query">,
  here: string,
): CallerMachine {
  const named = query.get("node") ?? "";
  const [forwarded = ""] = forwardedFor.split(",", 1).map((one) => one.trim());
  const given = named || (isIP(forwarded) === 0 ? hostOf(caller.peer) : forwarded);
  const address = given.replace(/^::ffff:/, "");
  const isHere = address === "127.0.0.1" || address === "::1";
  return {
    address: isHere ? here : address,
    isHere,
    isLocal: isLoopbackHost(address),
    isNamed: named !== "",
  };
}

/** Whether two registrations with the same ID come from different machines. If so, `next` must not replace `former`. */
export function isOfAnotherMachine(
  former: ConsulRegistration,
  next: ConsulRegistration,
  isLocal: boolean,
): boolean {
  if (former.node !== undefined || next.node !== undefined)
    return former.node?.name !== next.node?.name;
  const [was, is] = [former.definition.address, next.definition.address];
  const isSameMachine = former.machine === next.machine || former.machine === "";
  if (was.value === is.value)
    return !isSameMachine && (is.kind === "unix" || isLoopbackHost(is.value));
  if (former.machine === "") return true;
  if (!isSameMachine) return true;
  // Same sender, new address: the application has moved, or a second application is behind the same proxy or NAT.
  if (next.machine === was.value || next.machine === is.value) return false;
  return !isLocal || mayPassProbes(former);
}

/** Whether at least one probed check may pass: it is not critical, or it has not run yet (empty output). */
function mayPassProbes({ definition, results }: ConsulRegistration): boolean {
  const probed = new Set(
    definition.checks.flatMap(({ id, plan }) => (plan === undefined ? [] : id)),
  );
  return results.some(
    ([id, { status, output }]) => probed.has(id) && (status !== "critical" || output === ""),
  );
}

export function belongsToMachine(
  { machine, definition }: ConsulRegistration,
  { address }: CallerMachine,
): boolean {
  return machine === address || definition.address.value === address;
}

/**
 * Selects the service that the caller refers to, among those that share a service or check ID.
 * @returns `undefined` if there is no match, or the match belongs to another machine
 * @throws MeshError INVALID_ARGUMENT if the choice is ambiguous
 */
export function selectServiceForCaller<Found extends { readonly registration: ConsulRegistration }>(
  all: readonly Found[],
  origin: CallerMachine,
  id: string,
): Found | undefined {
  const atAddress = all.filter(
    ({ registration }) => registration.definition.address.value === origin.address,
  );
  const sentFrom = all.filter(({ registration }) => belongsToMachine(registration, origin));
  const [own] = [atAddress, sentFrom].find(({ length }) => length === 1) ?? [];
  if (own !== undefined) return own;
  // Clients deregister an ID before registering it. Such a deregistration must not remove a healthy service that
  // another machine registered with its own address.
  const isOpen = ({ registration: { machine, definition, results } }: Found): boolean =>
    machine !== definition.address.value || results.some(([, { status }]) => status === "critical");
  const candidates = sentFrom.length > 0 || origin.isNamed ? sentFrom : all.filter(isOpen);
  if (candidates.length === 0 || all.length === 1) return candidates[0];
  const addresses = all
    .map(({ registration }) => registration.definition.address.value)
    .slice(0, 5);
  const description = `${quoteUntrusted(id)} is registered for several machines (${addresses.join(", ")}), and this request comes from ${origin.address}; add ?node=ADDRESS, have the proxy send X-Forwarded-For, or use unique IDs`;
  throw invalidArgument([{ field: "ID", description }]);
}
