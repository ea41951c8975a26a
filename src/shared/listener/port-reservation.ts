/**
 * Reserves an address among the Weir processes of a network namespace, while a listener is suspended or is still binding. Without
 * the reservation, an agent with another identity could bind the free port, and both agents would later share its connections.
 * Linux frees an abstract socket when its process ends.
 */
import { lookup } from "node:dns/promises";
import { once } from "node:events";
import { readFile } from "node:fs/promises";
import net, { connect, createServer } from "node:net";
import type { HostPort } from "../core/host-port.ts";

const pathOf = ({ host, port }: HostPort): string => `\0weir-port-${host}:${port}`;

const WILDCARDS = ["0.0.0.0", "::"];

/** The retry interval for reserving a port. After a takeover, the old process holds the reservation until it exits. */
const RETRY_MS = 250;

/** @returns a function that releases the address */
export function reservePort(bound: HostPort): () => void {
  const server = createServer((socket) => socket.destroy()).unref();
  let retry: NodeJS.Timeout | undefined;
  let isReleased = false;
  server.on("error", () => {
    if (!isReleased && !server.listening)
      retry = setTimeout(() => server.listen(pathOf(bound)), RETRY_MS).unref();
  });
  server.listen(pathOf(bound));
  const placeholder = bindWithoutListening(bound);
  return () => {
    if (!isReleased) placeholder?.close();
    isReleased = true;
    clearTimeout(retry);
    server.close();
  };
}

/**
 * Binds the port so that outgoing connections cannot take it. The kernel still refuses incoming connections while
 * nothing listens.
 */
function bindWithoutListening(bound: HostPort): net.BoundSocket | undefined {
  try {
    return new net.BoundSocket({ ...bound, reusePort: true });
  } catch {
    // Without the placeholder, the listener retries until the port is free again.
    return undefined;
  }
}

/**
 * Runs `bind` while this process alone has the reservation of an address.
 * @param bind receives the address with its host name resolved
 * @throws an error with the code EADDRINUSE if this address, or one that overlaps with it, is already reserved
 */
export async function whileReserved<Result>(
  { host: name, port }: HostPort,
  bind: (address: HostPort) => Promise<Result>,
): Promise<Result> {
  const { address, family } = await lookup(name);
  // Reservations are compared as text, so an IPv6 address needs its shortest form.
  const host =
    family === 6 && !address.includes("%")
      ? new net.SocketAddress({ address, family: "ipv6" }).address
      : address;
  const server = createServer((socket) => socket.destroy());
  try {
    // After any other error, the system has no abstract sockets, which must not keep the port closed.
    const isTaken = await once(
      server.listen({ path: pathOf({ host, port }), exclusive: true }),
      "listening",
    ).then(
      () => false,
      (error: NodeJS.ErrnoException) => error.code === "EADDRINUSE",
    );
    if (isTaken || (await isOverlapReserved({ host, port })))
      throw Object.assign(new Error("the address is in use"), { code: "EADDRINUSE" });
    return await bind({ host, port });
  } finally {
    server.close();
  }
}

async function isOverlapReserved({ host, port }: HostPort): Promise<boolean> {
  const hosts = WILDCARDS.includes(host)
    ? [...WILDCARDS, ...(await reservedHosts(port))]
    : WILDCARDS;
  const others = hosts.filter((one) => one !== host);
  return (await Promise.all(others.map((one) => isReserved({ host: one, port })))).includes(true);
}

/** Lists the hosts that have a reservation for a port. Linux shows each zero byte of a socket's name as `@`. */
async function reservedHosts(port: number): Promise<string[]> {
  const sockets = await readFile("/proc/net/unix", "latin1").catch(() => "");
  const found = sockets.matchAll(new RegExp(`@weir-port-(\\S+):${port}@*$`, "gm"));
  return Array.from(found, ([, host = ""]) => host);
}

async function isReserved(address: HostPort): Promise<boolean> {
  const socket = connect(pathOf(address));
  return once(socket, "connect")
    .then(
      () => true,
      () => false,
    )
    .finally(() => socket.destroy());
}
