import { createSocket, type Socket as UdpSocket } from "node:dgram";
import { once } from "node:events";
import { type AddressInfo, createServer, type Socket } from "node:net";
import { pipeline } from "node:stream/promises";
import { setImmediate } from "node:timers/promises";
import { MeshError } from "../../../../../core/model/mesh-error.ts";
import type { Tally } from "../../../../../core/model/tally.ts";
import { bind } from "../../../../../io/listener/bind.ts";
import { boundAddress, parseListenAddress } from "../../../../../io/listener/listen-address.ts";
import type { DnsCode } from "../core/dns-answer.ts";
import { DnsResponder, type ListedServices } from "./dns-responder.ts";

/** Clients ask by TCP for what does not fit into a datagram, and then hang up. */
const MAX_CONNECTIONS = 256;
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
  listen: string,
  registry: ListedServices,
  answers: Tally<DnsCode>,
): Promise<RunningDns> {
  const wanted = parseListenAddress(listen);
  const responder = new DnsResponder(registry, answers);
  const connections = new Set<Socket>();
  // A client may end its side once it has asked.
  const tcp = createServer({ allowHalfOpen: true }, (socket) => {
    connections.add(socket);
    socket.once("close", () => connections.delete(socket));
    void converse(socket, responder);
  });
  tcp.maxConnections = MAX_CONNECTIONS;
  try {
    await bind(tcp, wanted);
    const udp = await openUdp(tcp.address() as AddressInfo, responder);
    return {
      address: boundAddress(tcp),
      async stop() {
        udp.close();
        for (const socket of connections) socket.destroy();
        await new Promise((done) => tcp.close(done));
      },
    };
  } catch (error) {
    tcp.close();
    throw listenError(listen, error instanceof MeshError ? error.cause : error);
  }
}

async function openUdp(
  { address, family, port }: AddressInfo,
  responder: DnsResponder,
): Promise<UdpSocket> {
  const udp = createSocket(family === "IPv6" ? "udp6" : "udp4");
  udp.bind(port, address);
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
async function converse(socket: Socket, responder: DnsResponder): Promise<void> {
  // A client may hang up at any time, also after its last answer.
  socket.on("error", () => undefined);
  socket.setTimeout(IDLE_MS, () => socket.destroy());
  const peer = `${socket.remoteAddress}:${socket.remotePort}`;
  const answers = async function* (chunks: AsyncIterable<Buffer>) {
    for await (const message of messagesOf(chunks)) {
      const response = responder.respond(message, peer, "tcp");
      if (response === undefined) return;
      const length = Buffer.alloc(2);
      length.writeUInt16BE(response.length);
      yield Buffer.concat([length, response]);
      // Others get their turn, however many questions this client has sent at once.
      await setImmediate();
    }
  };
  await pipeline(socket, answers, socket).catch(() => undefined);
}

/** Each begins with its length. Ends at one that is too long. */
async function* messagesOf(chunks: AsyncIterable<Buffer>): AsyncGenerator<Buffer> {
  let rest = Buffer.alloc(0);
  for await (const chunk of chunks) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 2) {
      const end = 2 + rest.readUInt16BE(0);
      if (end > MAX_QUERY_BYTES) return;
      if (rest.length < end) break;
      yield rest.subarray(2, end);
      rest = rest.subarray(end);
    }
  }
}

function listenError(listen: string, cause: unknown): MeshError {
  const code = cause instanceof Error && "code" in cause ? cause.code : undefined;
  const why = code === "EADDRINUSE" ? "the port is in use" : String(cause);
  const fix = "stop what listens there, or choose another one with --dns";
  return new MeshError("LISTEN_FAILED", `cannot listen on ${listen} for DNS: ${why}; ${fix}`, {
    cause,
  });
}
