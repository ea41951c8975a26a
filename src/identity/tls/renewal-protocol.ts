/**
 * Lets an open connection outlive the certificates of its handshake. TLS 1.3 has no renegotiation, so the caller opens
 * a second connection, in which both sides present their current certificates. The caller sends one line with the
 * channel bindings of its open connections, and the instance's agent responds with the bindings that it recognises. See
 * docs/internals/adr/0018-connection-renewal.md.
 */
import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";

/** The ALPN protocol of a renewal. An agent that supports it never forwards such a connection to its application. */
export const RENEWAL_PROTOCOL = "weir-renew";

/** Limits the channel bindings that an agent buffers per renewal. Further connections need another handshake. */
export const MAX_CHANNEL_BINDINGS = 4_000;

/** A generous timeout, because both sides may be busy, and no request waits for a renewal. */
const TIMEOUT_MS = 10_000;

const BINDING_BYTES = 16;
const MAX_LINE_LENGTH = MAX_CHANNEL_BINDINGS * (2 * BINDING_BYTES + 1);

export function isRenewalConnection(socket: Socket): socket is TLSSocket {
  return "alpnProtocol" in socket && socket.alpnProtocol === RENEWAL_PROTOCOL;
}

/** Returns a channel binding, which only the two peers know (RFC 8446, 7.5). @returns `undefined` if closed */
export function channelBindingOf(socket: TLSSocket): string | undefined {
  try {
    return socket
      .exportKeyingMaterial(BINDING_BYTES, "EXPERIMENTAL weir-renew", Buffer.alloc(0))
      .toString("hex");
  } catch {
    return undefined;
  }
}

/**
 * Runs the client side of a renewal.
 * @param socket a connection whose handshake has not finished
 * @returns the bindings that the peer confirms; none if the peer is unreachable or does not know the protocol
 */
export async function requestRenewal(
  socket: TLSSocket,
  bindings: readonly string[],
): Promise<ReadonlySet<string>> {
  socket.once("secureConnect", () => {
    if (socket.alpnProtocol === RENEWAL_PROTOCOL) socket.write(`${bindings.join(" ")}\n`);
    else socket.destroy();
  });
  const confirmed = await readBindings(socket);
  socket.destroy();
  return confirmed;
}

/** Runs the server side of a renewal. @param renew returns the channel bindings of the renewed connections */
export async function answerRenewal(
  socket: TLSSocket,
  renew: (bindings: ReadonlySet<string>) => readonly string[],
): Promise<void> {
  const bindings = await readBindings(socket);
  if (socket.writable) socket.end(`${renew(bindings).join(" ")}\n`);
}

/** Reads one line of channel bindings, and closes the connection after `TIMEOUT_MS`. Never rejects. */
function readBindings(socket: TLSSocket): Promise<ReadonlySet<string>> {
  const cancelTimeout = startPeerTimeout(systemClock, TIMEOUT_MS, () => socket.destroy());
  let line = "";
  return new Promise((resolve) => {
    socket.on("error", () => undefined);
    // A probe closes the connection right after the handshake.
    socket.once("end", () => socket.destroySoon());
    socket.once("close", () => {
      cancelTimeout();
      resolve(new Set());
    });
    socket.on("data", (bytes: Buffer) => {
      line += bytes.toString("latin1");
      if (line.length > MAX_LINE_LENGTH) socket.destroy();
      else if (line.endsWith("\n")) resolve(new Set(line.trimEnd().split(" ")));
    });
  });
}
