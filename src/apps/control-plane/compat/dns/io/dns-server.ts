import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import type { Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { setImmediate } from "node:timers/promises";
import { type HostPort, splitHostPort } from "../../../../../core/model/host-port.ts";
import type { Tally } from "../../../../../core/model/tally.ts";
import { peerOf } from "../../../../../io/listener/credentials.ts";
import { listen, listenError } from "../../../../../io/listener/listen.ts";
import type { DnsCode } from "../core/dns-answer.ts";
import { HEADER_BYTES } from "./dns-query.ts";
import { DnsResponder, type ListedServices, type Replicas } from "./dns-responder.ts";

/** Clients ask by TCP for what does not fit into a datagram, and then hang up. */
const PORT = { name: "DNS", flag: "--dns", maxConnections: 256 };
const IDLE_MS = 10_000;

/** A name has at most 255 bytes, and options are few. */
const MAX_QUERY_BYTES = 4_096;

export interface RunningDns {
  /** `host:port` as bound, for UDP and TCP. */
  readonly address: string;
  stop(): Promise<void>;
}

/**
 * Answers DNS by UDP and TCP on one port. It knows its callers by their addresses only.
 * @param answers counts them by code
 * @throws MeshError LISTEN_FAILED that says what to do.
 */
export async function startDns(
  address: string,
  registry: ListedServices,
  answers: Tally<DnsCode>,
  replicas?: Replicas,
): Promise<RunningDns> {
  const responder = new DnsResponder(registry, answers, replicas);
  const tcp = await listen(
    address,
    PORT,
    (socket, isFull) => void converse(socket, responder, isFull),
  );
  const udp = await openUdp(splitHostPort(tcp.bound), responder).catch(async (error: unknown) => {
    await tcp.stop();
    throw listenError(address, PORT, error);
  });
  return {
    address: tcp.bound,
    stop() {
      udp.close();
      return tcp.stop();
    },
  };
}

async function openUdp({ host, port }: HostPort, responder: DnsResponder): Promise<UdpSocket> {
  const udp = createSocket(host.includes(":") ? "udp6" : "udp4");
  udp.bind(port, host);
  await once(udp, "listening");
  udp.on("error", (error) => process.emitWarning(`DNS by UDP: ${error.message}`));
  udp.on("message", (message, peer) => {
    const response = responder.respond(message, `${peer.address}:${peer.port}`, "udp");
    // A client that cannot be reached asks again.
    if (response !== undefined) udp.send(response, peer.port, peer.address, () => undefined);
  });
  return udp;
}

/** Answers one query after the other, the next one when the client has taken the last answer. */
async function converse(socket: Socket, responder: DnsResponder, isFull: boolean): Promise<void> {
  socket.setTimeout(IDLE_MS, () => socket.destroy());
  const peer = peerOf(socket).address;
  const answers = async function* (chunks: AsyncIterable<Buffer>) {
    for await (const message of messagesOf(chunks)) {
      const response = isFull ? responder.refuse(message) : responder.respond(message, peer, "tcp");
      if (response === undefined) return;
      const length = Buffer.alloc(2);
      length.writeUInt16BE(response.length);
      yield Buffer.concat([length, response]);
      if (isFull) return;
      // Others get their turn, however many questions this client has sent at once.
      await setImmediate();
    }
  };
  await pipeline(socket, answers, socket).catch(() => undefined);
}

/** Each begins with its length. Of one that is too long only the header is passed on, which gets FORMERR. */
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
