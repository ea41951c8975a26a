import { lookup } from "node:dns/promises";
import type { AddressInfo, ListenOptions } from "node:net";
import { createServer, isIP, type Server } from "node:net";
import { ConnectionGate, type ConnectionGateOptions } from "./connection-gate.ts";

/** Connections that the kernel accepts while the event loop is busy; 4,096 is its default maximum. */
const BACKLOG = 4_096;

/**
 * libuv accepts one connection per listener and turn of the event loop. After the loss of a replica turns
 * are long, and its clients would time out in the kernel's queue. So several listeners share the port, and
 * the kernel spreads connections over them.
 */
const LISTENERS = process.platform === "linux" ? 8 : 1;

/** Pause between admissions while too many handshakes are pending. */
const PAUSE_MS = 10;

export interface GatedListener {
  readonly port: number;
  /** Refuses new connections; admitted ones stay open. */
  close(): void;
}

/** Listens on all addresses of a host name, on one port. @throws Node's error when none can be bound */
export async function listenGated(
  address: string,
  connections: Pick<ConnectionGateOptions, "open" | "handshakes">,
): Promise<GatedListener> {
  const colon = address.lastIndexOf(":");
  const hosts = await addressesOf(address.slice(0, colon).replace(/^\[(.*)\]$/, "$1"));
  const gate = new ConnectionGate({
    ...connections,
    nowMs: () => performance.now(),
    nextTurn: (task) => void setImmediate(task),
    later: (task) => void setTimeout(task, PAUSE_MS),
  });
  const servers: Server[] = [];
  const close = (): void => {
    for (const server of servers) server.close();
    gate.close();
  };
  let port = Number(address.slice(colon + 1));
  let failure: unknown;
  for (const host of hosts) {
    try {
      // SO_REUSEPORT would hide that another program uses the port.
      if (LISTENERS > 1 && port !== 0) await probe(host, port);
      for (let i = 0; i < LISTENERS; i++) {
        const server = createServer((socket) => gate.admit(socket));
        port = await listen(server, { host, port, reusePort: LISTENERS > 1 });
        servers.push(server);
      }
    } catch (error) {
      // A name may have an IPv6 address on a machine without IPv6.
      failure ??= error;
    }
  }
  if (servers.length === 0) throw failure;
  return { port, close };
}

async function probe(host: string, port: number): Promise<void> {
  const server = createServer();
  await listen(server, { host, port, reusePort: false });
  await new Promise<void>((resolve) => server.close(() => resolve()));
}

async function addressesOf(host: string): Promise<string[]> {
  if (isIP(host) !== 0) return [host];
  const found = await lookup(host, { all: true });
  return [...new Set(found.map(({ address }) => address))];
}

/** @returns the bound port */
function listen(server: Server, address: ListenOptions): Promise<number> {
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ ...address, backlog: BACKLOG, exclusive: true }, () => {
      server.off("error", reject);
      // For example out of file descriptors: one connection is lost, but the listener keeps working.
      server.on("error", (error) => process.emitWarning(error));
      resolve((server.address() as AddressInfo).port);
    });
  });
}
