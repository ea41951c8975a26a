import { randomBytes } from "node:crypto";
import { readFile } from "node:fs/promises";
import { createServer } from "node:net";
import { joinHostPort, parseHostPort, splitHostPort } from "../core/host-port.ts";
import { isLoopback } from "../core/loopback.ts";

/**
 * An agent announces its admin port in the name of an abstract Unix socket. Like the loopback interface, such names belong to
 * a network namespace and are visible to all its users, and the kernel removes them with their process. Source: unix(7).
 */
const ANNOUNCEMENT = / @weir-agent\/(\S+)\/[0-9a-f]{8}@*$/gm;

/** The maximum number of agents listed, because commands contact all of them concurrently. */
const MAX_AGENTS = 100;

const LOOPBACK_OF_ALL: Readonly<Record<string, string>> = { "0.0.0.0": "127.0.0.1", "::": "::1" };

/**
 * Publishes an agent's admin port on this machine (Linux only).
 * @param admin the bound `host:port`
 * @returns a function that withdraws the announcement
 */
export function announceAgent(admin: string): () => void {
  if (process.platform !== "linux") return () => undefined;
  const { host, port } = splitHostPort(admin);
  const address = joinHostPort(LOOPBACK_OF_ALL[host] ?? host, port);
  // The random suffix keeps names unique during a takeover, when two agents share a port.
  const path = `\0weir-agent/${address}/${randomBytes(4).toString("hex")}`;
  const server = createServer((socket) => socket.destroy());
  // Ignore errors: the agent must also work in a sandbox without Unix sockets.
  server.on("error", () => undefined);
  server.listen({ path, exclusive: true }).unref();
  return () => void server.close();
}

/**
 * Lists the announced admin addresses. Only local addresses count, because any process can announce any address.
 * @param isOwn whether an IP address belongs to this machine
 */
export async function listAnnouncedAgents(isOwn: (ip: string) => boolean): Promise<string[]> {
  const table = await readFile("/proc/net/unix", "latin1").catch(() => "");
  const addresses = Array.from(table.matchAll(ANNOUNCEMENT), ([, address = ""]) => address);
  const own = [...new Set(addresses)].filter((address) => {
    const { host } = parseHostPort(address) ?? {};
    return host !== undefined && (isLoopback(address) || isOwn(host));
  });
  return own.sort().slice(0, MAX_AGENTS);
}
