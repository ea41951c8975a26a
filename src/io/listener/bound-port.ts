import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { type HostPort, joinHostPort, overlaps } from "../../core/model/host-port.ts";
import type { BindOptions } from "../../ports/listener.ts";
import { errorParts } from "../error-text.ts";

/** Only Linux spreads connections over the sockets that share a port. */
export const CAN_SHARE_PORTS = process.platform === "linux";

/** Connections that the kernel accepts while the event loop is busy; 4,096 is its default maximum. */
const BACKLOG = 4_096;

export interface SocketOptions extends BindOptions {
  /**
   * Sockets that share the port, where the system allows that. Node accepts one connection from each in a turn of the
   * event loop, which takes milliseconds under load. Default: 1.
   */
  readonly socketCount?: number;
}

/** Gets each connection paused, before anything was read from it. */
type Holder = (socket: Socket) => void;

interface BoundPort {
  /** With the host as configured. */
  readonly key: string;
  readonly bound: HostPort;
  readonly sockets: readonly Server[];
  /** The first one gets the connections. */
  readonly holders: Holder[];
}

const PORTS = new Map<string, BoundPort>();

/**
 * Binds a port. A listener that replaces another one in this process shares its sockets, because closing a socket resets the
 * connections in its accept queue.
 *
 * @returns its IP address and number, and `release`, after which `holder` gets no connection
 * @throws Node's error
 */
export async function holdPort(
  address: HostPort,
  options: SocketOptions,
  holder: Holder,
): Promise<HostPort & { release(): void }> {
  if (options.takeOver && !CAN_SHARE_PORTS)
    throw new Error("taking over a port needs Linux: stop the running agent first");
  const isShared = options.takeOver || options.inherits;
  const held = isShared ? PORTS.get(joinHostPort(address.host, address.port)) : undefined;
  held?.holders.push(holder);
  const { key, bound, sockets, holders } = held ?? (await openPort(address, options, [holder]));
  const release = (): void => {
    if (!holders.includes(holder)) return;
    holders.splice(holders.indexOf(holder), 1);
    if (holders.length > 0) return;
    PORTS.delete(key);
    for (const one of sockets) one.close();
  };
  return { ...bound, release };
}

/** Whether a listener of this process is in the way of an address. */
export function isHeldByThisProcess(address: string): boolean {
  return [...PORTS.values()].some(({ bound }) =>
    overlaps(joinHostPort(bound.host, bound.port), address),
  );
}

async function openPort(
  address: HostPort,
  options: SocketOptions,
  holders: Holder[],
): Promise<BoundPort> {
  const newSocket = (): Server =>
    createServer({ noDelay: true, pauseOnConnect: true }, (one) => holders[0]?.(one));
  const first = await bind(newSocket(), address, options);
  const { address: host, port: number } = first.address() as AddressInfo;
  const bound = { host, port: number };
  const length = CAN_SHARE_PORTS ? (options.socketCount ?? 1) - 1 : 0;
  // The port works without the further sockets, so one that cannot be bound is left out.
  const further = Array.from({ length }, () => open(newSocket(), bound, true).catch(() => []));
  const sockets = [first, ...(await Promise.all(further)).flat()];
  // For example out of file descriptors: one connection is lost, but the listener keeps working.
  for (const one of sockets) one.on("error", (error) => process.emitWarning(error));
  const port = { key: joinHostPort(address.host, number), bound, sockets, holders };
  PORTS.set(port.key, port);
  return port;
}

async function bind(
  server: Server,
  address: HostPort,
  { takeOver, inherits, mayMove }: BindOptions,
): Promise<Server> {
  try {
    // Sharing would hide that another program uses the port, so a plain bind is tried first.
    if (!takeOver && !inherits && CAN_SHARE_PORTS && address.port !== 0) {
      const probe = createServer((socket) => socket.destroy());
      await open(probe, address, false);
      await once(probe.close(), "close");
    }
    return await open(server, address, CAN_SHARE_PORTS);
  } catch (error) {
    if (!mayMove || errorParts(error).code !== "EADDRINUSE") throw error;
    return open(server, { ...address, port: 0 }, CAN_SHARE_PORTS);
  }
}

async function open(server: Server, address: HostPort, reusePort: boolean): Promise<Server> {
  server.listen({ ...address, reusePort, backlog: BACKLOG, exclusive: true });
  await once(server, "listening");
  return server;
}
