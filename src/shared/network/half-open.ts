/**
 * Test connections that the server's program never sees. Linux can delay the last ACK of the TCP handshake by 200 ms. A
 * reset within that time removes the connection before `accept` returns it. Source of the idea: HAProxy's TCP checks.
 * Other systems get an ordinary connection. See ADR 26.
 */
import { closeSync } from "node:fs";
import type { Socket } from "node:net";
import { handleOf, IPPROTO_TCP, segmentCountsOf, socketCalls } from "./socket-calls.ts";

// Linux's values on every architecture that Node supports.
const AF_INET = 2;
const AF_INET6 = 10;
const SOCK_STREAM = 1;
const SOCK_CLOEXEC = 0x80000;
const TCP_QUICKACK = 12;

/** Makes a socket delay the end of its handshake. Call it in the same turn as `connect`, and end with `closeHalfOpen`. */
export function keepHalfOpen(socket: Socket): Socket {
  const functions = socketCalls();
  if (functions === undefined) return socket;
  return socket.on("connectionAttempt", (_ip, _port, family) => {
    const handle = handleOf(socket);
    if (typeof handle?.open !== "function") return;
    // Node creates the descriptor only when it connects, which is too late for the option.
    if (handle.fd < 0) {
      const fd = functions.socket(family === 6 ? AF_INET6 : AF_INET, SOCK_STREAM | SOCK_CLOEXEC, 0);
      // Node meets the same error next, and reports it.
      if (fd < 0) return;
      if (handle.open(fd) !== 0) return closeSync(fd);
    }
    const off = new Int32Array(1);
    functions.setsockopt(handle.fd, IPPROTO_TCP, TCP_QUICKACK, off, off.byteLength);
  });
}

/** Once the handshake is complete, closes in order instead, because a reset crashes a server that does not expect one. */
export function closeHalfOpen(socket: Socket): void {
  if (!socket.connecting && hasSentOnlySyn(socket)) socket.resetAndDestroy();
  else socket.destroy();
}

function hasSentOnlySyn(socket: Socket): boolean {
  const counts = segmentCountsOf(socket);
  return counts !== undefined && counts.sent === 1 + counts.resent;
}
