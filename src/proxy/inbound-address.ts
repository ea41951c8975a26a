import { isIP } from "node:net";
import type { LocalInstance } from "../client/local-instance.ts";
import { AUTO_ADDRESS, chooseOwnAddress, LOOPBACK } from "../client/own-address.ts";
import {
  ACCESS_ENFORCED,
  ACCESS_LABEL,
  APP_PORTS_LABEL,
  GUARDS_HTTP_ONLY,
  GUARDS_LABEL,
  SOURCE_ADDRESS_LABEL,
  SOURCE_LOOPBACK,
  STAND_IN_LABEL,
  withAgentLabels,
} from "../shared/core/agent-labels.ts";
import type { DirectAccessMode } from "../shared/core/direct-access.ts";
import type { Address } from "../shared/core/instance.ts";
import { isThisMachine } from "../shared/core/loopback.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import { speaksMeshTls, withMeshTlsMark } from "../shared/core/mesh-tls.ts";
import { REGIONS_MARK } from "../shared/core/regions.ts";
import type { LocalNetwork } from "../shared/network/local-network-types.ts";
import { defaultSourceAddress } from "./source-address.ts";

/** The `inbound` value that lets callers connect directly to the application, even if the process has joined the mesh. */
export const NO_INBOUND = "none";

export interface InboundInstance extends LocalInstance {
  /**
   * The listen address, like `10.0.0.7:18081`. Port 0: the OS chooses. `auto`: the agent chooses. `undefined`: no
   * listener.
   */
  readonly inbound?: string | undefined;
  /** The ports to use where `inbound` leaves the choice to the OS, in the order of the instance's ports. */
  readonly inboundPorts?: readonly number[];
  /** Returns the program's current addresses besides `programHost`, any one of which a port may be bound to. */
  readonly otherAddresses?: () => readonly string[];
  /** Whether the running program can gain ports, which follow the others and leave its registration and connections intact. */
  readonly gainsPorts?: boolean;
  /** The port to register, if callers reach the inbound listener through a port mapping. */
  readonly publishedPort?: number;
  /** Whether the instance's settings contain `inbound: none`. */
  readonly isDirect?: boolean;
  /** What keeps other machines from the application's own ports. Default: `open`. */
  readonly directAccess?: DirectAccessMode;
  /** Whether traffic capture blocks other machines from the application's own ports. */
  readonly isPortClosed?: boolean;
  /** If set, X-Forwarded-For shows neither the calling agent nor a proxy in this network. */
  readonly hiddenProxyNetwork?: string;
  /** Whether the inbound listener has an identity, which it needs to enforce access rules and guards. */
  readonly enforcesAccess?: boolean;
  /** Whether the listener stands in for a server on another host, to which a `BackendTls` applies. */
  readonly isStandIn?: boolean;
}

export interface InboundAddressContext {
  readonly controlPlanes: readonly string[];
  readonly network: LocalNetwork;
  /** Whether this program has an identity. */
  readonly isJoined: boolean;
}

/**
 * Resolves `inbound: auto` to a free port on the address at which other machines reach this one. In a process with an
 * identity, `auto` is the default, and the instance is marked as accepting mutual TLS.
 * @throws MeshError INVALID_ARGUMENT for `auto` when no address is given, and no route leads to a control plane.
 */
export async function withInboundAddress(
  local: InboundInstance,
  context: InboundAddressContext,
): Promise<InboundInstance> {
  const { inbound, isDirect, instance } = local;
  // An application that sets the mesh TLS label in its own metadata terminates mutual TLS itself.
  const staysDirect = isDirect || instance.address.kind === "unix" || speaksMeshTls(instance);
  let placed = local;
  if (inbound === AUTO_ADDRESS) placed = await atOwnAddress(local, context);
  else if (inbound === undefined && context.isJoined && !staysDirect)
    placed = await withDefaultInbound(local, context);
  checkSourceAddress(placed, context.network);
  if (placed.inbound === undefined) return placed;
  if (context.isJoined) placed = { ...placed, enforcesAccess: true };
  const marked = context.isJoined ? withMeshTlsMark(instance.metadata) : instance.metadata;
  const metadata = withAgentLabels(marked, inboundLabels(placed));
  return { ...placed, instance: { ...placed.instance, metadata } };
}

/** Returns labels with the application's own ports, the source address that it sees, and what its listener enforces. */
export function inboundLabels({
  inbound,
  instance: { ports },
  isStandIn,
  enforcesAccess,
  sourceAddress,
  programHost = LOOPBACK,
}: InboundInstance): Record<string, string | undefined> {
  if (inbound === undefined) return {};
  const looksLocal =
    isThisMachine(programHost) && defaultSourceAddress(programHost, inbound) === undefined;
  const source = sourceAddress ?? (looksLocal ? SOURCE_LOOPBACK : "machine");
  const portLabel = { [APP_PORTS_LABEL]: ports.map(({ port }) => port).join() };
  const hasTcp = ports.some(({ protocol }) => protocol === "tcp");
  const guards = hasTcp ? GUARDS_HTTP_ONLY : ACCESS_ENFORCED;
  const others = {
    [SOURCE_ADDRESS_LABEL]: hasTcp ? source : undefined,
    [ACCESS_LABEL]: enforcesAccess ? ACCESS_ENFORCED : undefined,
    [REGIONS_MARK.key]: enforcesAccess ? REGIONS_MARK.value : undefined,
    [STAND_IN_LABEL]: isStandIn ? "true" : undefined,
    [GUARDS_LABEL]: enforcesAccess ? guards : undefined,
  };
  // Near the metadata limit only the first labels fit, and callers need the numbers to choose among several ports.
  if (ports.length > 1) return { ...portLabel, ...others };
  // Mirrors recognise a local application's own entry in another registry by its port.
  return isThisMachine(programHost) ? { ...others, ...portLabel } : others;
}

/** @throws MeshError INVALID_ARGUMENT */
function checkSourceAddress(
  { key, inbound, sourceAddress, programHost = LOOPBACK }: InboundInstance,
  network: LocalNetwork,
): void {
  if (sourceAddress === undefined) return;
  const refuse = (why: string): never => {
    throw new MeshError("INVALID_ARGUMENT", `the sourceAddress ${sourceAddress} of ${key} ${why}`);
  };
  if (inbound === undefined)
    refuse(
      "has no effect, because callers connect to the application directly; remove it, or set inbound to auto",
    );
  if (!isOwn({ kind: "ip", value: sourceAddress }, network))
    refuse("is not an address of this machine");
  const family = isIP(programHost);
  if (family === 0) return;
  const isRemote = !isOwn({ kind: "ip", value: programHost }, network);
  if (family !== isIP(sourceAddress) || (isRemote && isThisMachine(sourceAddress)))
    refuse(`cannot reach the application at ${programHost}; use an address of the same network`);
}

/** Adds the default inbound listener. The application keeps its configured address, which may be on another host. */
async function withDefaultInbound(
  local: InboundInstance,
  context: InboundAddressContext,
): Promise<InboundInstance> {
  const { address } = local.instance;
  const isElsewhere = local.addressChoice === undefined && !isOwn(address, context.network);
  const behind: InboundInstance = {
    ...local,
    programHost: local.addressChoice === undefined ? address.value : LOOPBACK,
    ...(local.addressChoice === undefined &&
      !isInterfaceAddress(address, context.network) && { isStandIn: true }),
    ...(address.value === "localhost" && atLoopback(local)),
    ...(isElsewhere && { addressChoice: "default" }),
  };
  // If no route leads to the control plane yet, listen on all interfaces and choose the address later.
  return atOwnAddress(behind, context).catch(() => ({
    ...behind,
    inbound: "0.0.0.0:0",
  }));
}

/** A source address needs a known IP version. The health check finds an application that listens only on ::1. */
function atLoopback({ probe }: InboundInstance): Pick<InboundInstance, "programHost" | "probe"> {
  return {
    programHost: LOOPBACK,
    probe: probe && { ...probe, target: { ...probe.target, host: LOOPBACK } },
  };
}

/**
 * Places the listener on this machine's address. Uses loopback only if the control plane is local, because a secured
 * control plane rejects loopback addresses from other machines.
 */
async function atOwnAddress(
  local: InboundInstance,
  { controlPlanes, network }: InboundAddressContext,
): Promise<InboundInstance> {
  const { addressChoice, ...given } = local;
  if (addressChoice === undefined)
    return { ...local, inbound: `${listenHost(local.instance.address, network)}:0` };
  const address = {
    kind: "ip",
    value: await chooseOwnAddress("auto", controlPlanes, network),
  } as const;
  return {
    ...given,
    instance: { ...local.instance, address },
    inbound: `${listenHost(address, network)}:0`,
  };
}

function isOwn({ kind, value }: Address, network: LocalNetwork): boolean {
  return isThisMachine(value) || (kind === "ip" && network.has(value));
}

/** Other loopback addresses often lead to a tunnel or a forwarded port. */
function isInterfaceAddress({ value }: Address, network: LocalNetwork): boolean {
  return isThisMachine(value) ? [LOOPBACK, "::1", "localhost"].includes(value) : network.has(value);
}

/** Returns the host to bind. Host names and NAT addresses cannot be bound reliably, so they yield all interfaces. */
function listenHost(address: Address, network: LocalNetwork): string {
  const { value } = address;
  if (value.includes(":")) return isOwn(address, network) ? `[${value}]` : "[::]";
  return isOwn(address, network) ? value : "0.0.0.0";
}
