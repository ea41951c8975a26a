import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { addressesOverlap, type HostPort, joinHostPort, splitHostPort } from "../core/host-port.ts";
import { errorCodeAndMessage } from "../network/error-text.ts";
import type { AdmissionQueues } from "./admission.ts";
import type { BindOptions } from "./listener.ts";
import { reservePort, whileReserved } from "./port-reservation.ts";

/** Only Linux spreads connections over the sockets that share a port. */
export const CAN_SHARE_PORTS = process.platform === "linux";

/** The length of the kernel's accept queue. 4,096 is the kernel's default maximum. */
const BACKLOG = 4_096;

interface CrowdOptions {
  /**
   * The number of sockets that share the port, where the system allows it. Node accepts only one connection per socket
   * in each event loop turn, and a turn takes milliseconds under load.
   */
  readonly socketCount: number;
  /**
   * Shortens the accept queues during a flood. Unsuitable for a database's port, where a dropped connection could cause
   * a failover.
   */
  readonly admission: AdmissionQueues;
}

export interface SocketOptions extends BindOptions {
  /** Options for ports with many clients. Default: one socket, with an accept queue of constant length. */
  readonly crowds?: CrowdOptions;
}

/** A listener's callback for new connections, which arrive paused and unread. */
type Holder = (socket: Socket) => void;

interface BoundPort {
  /** `host:port`, with the host as configured. */
  readonly key: string;
  readonly bound: HostPort;
  /** Empty while the port is suspended. */
  sockets: readonly Server[];
  readonly crowds: CrowdOptions | undefined;
  unreserve?: () => void;
  reopening?: Promise<void> | undefined;
  /** The listeners that hold the port. The first one receives the connections. */
  readonly holders: Holder[];
}

export interface AcquiredPort extends HostPort {
  /** Stops passing connections to this listener. */
  release(): void;
  /** Whether `release` would close the sockets, which resets the connections in their accept queues. */
  isLastHolder(): boolean;
  /** Opens or suspends the port: see `Listener.setAccepting`. @throws Node's listen error */
  setAccepting(isAccepting: boolean): Promise<void>;
}

const SUSPENDED = new WeakSet<Holder>();

const PORTS = new Map<string, BoundPort>();

/**
 * Binds a port. A listener that replaces another one in this process shares its sockets, because closing a socket resets the
 * connections in its accept queue.
 *
 * @throws Node's error
 */
export async function acquirePort(
  address: HostPort,
  options: SocketOptions,
  holder: Holder,
): Promise<AcquiredPort> {
  if (options.takeOver && !CAN_SHARE_PORTS)
    throw new Error("taking over a port needs Linux: stop the running agent first");
  const isShared = options.takeOver || options.inherits;
  const held = isShared ? PORTS.get(joinHostPort(address.host, address.port)) : undefined;
  held?.holders.push(holder);
  const port = held ?? (await openPort(address, options, [holder]));
  const { key, bound, holders } = port;
  const release = (): void => {
    if (!holders.includes(holder)) return;
    holders.splice(holders.indexOf(holder), 1);
    if (holders.length === 0) PORTS.delete(key);
    suspendIfUnwanted(port);
  };
  const setAccepting = async (isAccepting: boolean): Promise<void> => {
    if (isAccepting) SUSPENDED.delete(holder);
    else SUSPENDED.add(holder);
    suspendIfUnwanted(port);
    if (port.sockets.length > 0 || !isWanted(port)) return;
    port.reopening ??= reopen(port).finally(() => {
      port.reopening = undefined;
    });
    await port.reopening;
  };
  // Reopens the port, because the previous listener on this port may have suspended it.
  await setAccepting(true).catch((error: unknown) => {
    release();
    throw error;
  });
  return { ...bound, release, setAccepting, isLastHolder: () => holders.length === 1 };
}

/** Whether any process listens at `host:port`. */
export async function isPortInUse(address: string): Promise<boolean> {
  const probe = createServer((socket) => socket.destroy());
  try {
    await open(probe, splitHostPort(address), false);
    await once(probe.close(), "close");
    return false;
  } catch (error) {
    return errorCodeAndMessage(error).code === "EADDRINUSE";
  }
}

function isWanted({ holders }: BoundPort): boolean {
  return holders.some((holder) => !SUSPENDED.has(holder));
}

/** Closes the port's sockets if no listener is accepting, so that the kernel refuses connections. */
function suspendIfUnwanted(port: BoundPort): void {
  if (isWanted(port)) return;
  if (port.holders.length === 0) port.unreserve?.();
  else if (CAN_SHARE_PORTS) port.unreserve ??= reservePort(port.bound);
  for (const one of port.sockets) one.close();
  port.sockets = [];
}

async function reopen(port: BoundPort): Promise<void> {
  const { bound, holders, crowds } = port;
  const first = await open(newSocket(holders), bound, CAN_SHARE_PORTS);
  port.sockets = await withFurtherSockets(first, holders, crowds);
  suspendIfUnwanted(port);
}

function newSocket(holders: readonly Holder[]): Server {
  return createServer({ noDelay: true, pauseOnConnect: true }, (one) => holders[0]?.(one));
}

function addressOf(server: Server): HostPort {
  const { address: host, port } = server.address() as AddressInfo;
  return { host, port };
}

async function withFurtherSockets(
  first: Server,
  holders: readonly Holder[],
  crowds: CrowdOptions | undefined,
): Promise<Server[]> {
  const length = CAN_SHARE_PORTS && crowds ? crowds.socketCount - 1 : 0;
  // Additional sockets are optional, so a failure to bind one is ignored.
  const further = Array.from({ length }, () =>
    open(newSocket(holders), addressOf(first), true).catch(() => []),
  );
  const sockets = [first, ...(await Promise.all(further)).flat()];
  // After an accept error, such as EMFILE, one connection is lost but the listener keeps working.
  for (const one of sockets) one.on("error", (error) => process.emitWarning(error));
  if (sockets.length > 1) crowds?.admission.limitBacklog(sockets, BACKLOG);
  return sockets;
}

export function isBoundByThisProcess(address: string): boolean {
  return [...PORTS.values()].some(({ bound }) =>
    addressesOverlap(joinHostPort(bound.host, bound.port), address),
  );
}

async function openPort(
  address: HostPort,
  options: SocketOptions,
  holders: Holder[],
): Promise<BoundPort> {
  const { crowds } = options;
  const first = await bind(newSocket(holders), address, options);
  const bound = addressOf(first);
  const sockets = await withFurtherSockets(first, holders, crowds);
  const port = {
    key: joinHostPort(address.host, bound.port),
    bound,
    sockets,
    crowds,
    holders,
  };
  PORTS.set(port.key, port);
  return port;
}

async function bind(
  server: Server,
  address: HostPort,
  { takeOver, inherits, mayMove }: BindOptions,
): Promise<Server> {
  try {
    if (takeOver || inherits || !CAN_SHARE_PORTS || address.port === 0)
      return await open(server, address, CAN_SHARE_PORTS);
    return await whileReserved(address, async (resolved) => {
      // First binds without port sharing, because sharing would hide that another program uses the port.
      const probe = createServer((socket) => socket.destroy());
      await once((await open(probe, resolved, false)).close(), "close");
      return open(server, resolved, true);
    });
  } catch (error) {
    if (!mayMove || errorCodeAndMessage(error).code !== "EADDRINUSE") throw error;
    return open(server, { ...address, port: 0 }, CAN_SHARE_PORTS);
  }
}

async function open(server: Server, address: HostPort, reusePort: boolean): Promise<Server> {
  server.listen({ ...address, reusePort, backlog: BACKLOG, exclusive: true });
  await once(server, "listening");
  return server;
}
