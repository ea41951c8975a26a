import { createSocket } from "node:dgram";
import { connect, isIP } from "node:net";
import { type HostPort, splitHostPort } from "../../../../shared/core/host-port.ts";
import { withLengthPrefix } from "../../../../shared/dns/dns-listener.ts";
import { HEADER_BYTES } from "../../../../shared/dns/dns-query.ts";

/** Docker's resolver waits this long for the agent, so the servers share this time. */
const TOTAL_TIMEOUT_MS = 4_000;

/** Docker and the C libraries use at most three servers, so further servers do not shorten the shares. */
const MAX_SHARES = 3;

/** SERVFAIL, NOTIMP and REFUSED describe the server and not the name, so another server may have the answer. */
const SERVER_FAILURES = [2, 4, 5];

type Settle = (response?: Buffer) => void;

/** Sends a query unchanged to each server in turn. @returns the first answer, or else the last failure; `undefined` if no server responds */
export async function forwardDnsQuery(
  query: Buffer,
  transport: "udp" | "tcp",
  servers: readonly string[],
): Promise<Buffer | undefined> {
  let failure: Buffer | undefined;
  for (const server of servers) {
    const { promise, resolve } = Promise.withResolvers<Buffer | undefined>();
    const settle: Settle = (response) => resolve(response);
    const target = isIP(server) ? { host: server, port: 53 } : splitHostPort(server);
    const close = (transport === "udp" ? askByUdp : askByTcp)(query, target, settle);
    const timer = setTimeout(settle, TOTAL_TIMEOUT_MS / Math.min(servers.length, MAX_SHARES));
    const response = await promise;
    clearTimeout(timer);
    close();
    if (response === undefined || response.length < HEADER_BYTES) continue;
    if (!SERVER_FAILURES.includes(response.readUInt8(3) & 0xf)) return response;
    failure = response;
  }
  return failure;
}

/** Each query has its own socket, whose random port makes responses hard to forge. Source: RFC 5452, 9.2. */
function askByUdp(query: Buffer, { host, port }: HostPort, settle: Settle): () => void {
  const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
  socket.on("error", () => settle());
  socket.on("connect", () => socket.send(query));
  socket.on("message", (response) => {
    if (response.length >= HEADER_BYTES && response.readUInt16BE(0) === query.readUInt16BE(0))
      settle(response);
  });
  socket.connect(port, host);
  return () => socket.close();
}

function askByTcp(query: Buffer, target: HostPort, settle: Settle): () => void {
  const socket = connect(target);
  let received = Buffer.alloc(0);
  socket.on("error", () => settle()).on("close", () => settle());
  socket.on("data", (bytes: Buffer) => {
    received = Buffer.concat([received, bytes]);
    const end = 2 + (received.length < 2 ? 0 : received.readUInt16BE(0));
    if (received.length >= end) settle(received.subarray(2, end));
  });
  socket.write(withLengthPrefix(query));
  return () => socket.destroy();
}
