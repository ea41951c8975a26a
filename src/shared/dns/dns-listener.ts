import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import type { Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { setImmediate } from "node:timers/promises";
import { type HostPort, splitHostPort } from "../core/host-port.ts";

import { identifyPeer } from "../listener/credentials.ts";
import { listen, listenError } from "../listener/listen.ts";

import { HEADER_BYTES } from "./dns-query.ts";

/** Few TCP connections are needed, because clients use TCP only briefly, for oversized responses. */
const PORT = { name: "DNS", maxConnections: 256 };
const IDLE_MS = 10_000;

/** For port 0, the kernel chooses a port that is free for TCP, but that a UDP socket may hold. */
const PORT_RETRIES = 5;

/** Ample for a query, which has a name of at most 255 bytes and few options. */
const MAX_QUERY_BYTES = 4_096;

export interface DnsHandler {
  /** Never rejects. @param peer the client's `host:port` @returns `undefined` to send no response */
  respond(
    message: Buffer,
    peer: string,
    transport: "udp" | "tcp",
  ): Buffer | undefined | Promise<Buffer | undefined>;
  /** Builds the response for a client over the connection limit. */
  refuse(message: Buffer): Buffer | undefined;
}

export interface RunningDnsServer {
  /** `host:port` as bound, for UDP and TCP. */
  readonly address: string;
  stop(): Promise<void>;
}

/**
 * Listens for UDP and TCP on one port. Callers are identified only by their addresses.
 * @param flag the setting that error messages name
 * @throws MeshError LISTEN_FAILED with advice on how to fix the problem
 */
export async function listenForDns(
  address: string,
  flag: string,
  responder: DnsHandler,
  retriesLeft = PORT_RETRIES,
): Promise<RunningDnsServer> {
  const port = { ...PORT, flag };
  const tcp = await listen(
    address,
    port,
    (socket, isFull) => void converse(socket, responder, isFull),
  );
  const udp = await openUdp(splitHostPort(tcp.bound), responder).catch(async (error: unknown) => {
    await tcp.stop();
    if (retriesLeft > 0 && address.endsWith(":0")) return undefined;
    throw listenError(address, port, error);
  });
  if (udp === undefined) return listenForDns(address, flag, responder, retriesLeft - 1);
  return {
    address: tcp.bound,
    stop() {
      udp.close();
      return tcp.stop();
    },
  };
}

async function openUdp({ host, port }: HostPort, responder: DnsHandler): Promise<UdpSocket> {
  const udp = createSocket(host.includes(":") ? "udp6" : "udp4");
  udp.bind(port, host);
  await once(udp, "listening").catch((error: unknown) => {
    udp.close();
    throw error;
  });
  udp.on("error", (error) => process.emitWarning(`DNS by UDP: ${error.message}`));
  udp.on("message", (message, peer) => {
    // Send errors are ignored, because the client retries. The socket may also have closed before a late response.
    Promise.resolve(responder.respond(message, `${peer.address}:${peer.port}`, "udp"))
      .then((response) => response && udp.send(response, peer.port, peer.address, () => undefined))
      .catch(() => undefined);
  });
  return udp;
}

/** Answers the queries on a TCP connection sequentially, with backpressure. */
async function converse(socket: Socket, responder: DnsHandler, isFull: boolean): Promise<void> {
  socket.setTimeout(IDLE_MS, () => socket.destroy());
  const peer = identifyPeer(socket).address;
  const answers = async function* (chunks: AsyncIterable<Buffer>) {
    for await (const message of messagesOf(chunks)) {
      const response = isFull
        ? responder.refuse(message)
        : await responder.respond(message, peer, "tcp");
      if (response === undefined) return;
      yield withLengthPrefix(response);
      if (isFull) return;
      // Yields to the event loop, so that a client that pipelines queries cannot starve other clients.
      await setImmediate();
    }
  };
  await pipeline(socket, answers, socket).catch(() => undefined);
}

/** Splits a stream into length-prefixed messages. An oversized message is cut to its header, which causes FORMERR. */
async function* messagesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 2) {
      const end = 2 + rest.readUInt16BE(0);
      if (end > MAX_QUERY_BYTES && rest.length >= 2 + HEADER_BYTES)
        return yield rest.subarray(2, 2 + HEADER_BYTES);
      if (rest.length < end) break;
      yield rest.subarray(2, end);
      rest = rest.subarray(end);
    }
  }
}

/** Frames a message for TCP. Source: RFC 1035, 4.2.2. */
export function withLengthPrefix(message: Buffer): Buffer {
  const length = Buffer.alloc(2);
  length.writeUInt16BE(message.length);
  return Buffer.concat([length, message]);
}
