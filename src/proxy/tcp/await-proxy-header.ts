import type { Socket } from "node:net";
import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import { type ProxyHeader, readProxyHeader } from "./proxy-protocol.ts";

/** Enough for the retransmission of a lost packet. Source: proxy-protocol.txt, 2. */
const HEADER_TIMEOUT_MS = 3_000;

/**
 * Reads the PROXY header at the start of a connection. Leaves the rest unread and the socket paused.
 * @param settled is called once with the header or a rejection reason, unless the connection breaks first.
 */
export function awaitProxyHeader(
  socket: Socket,
  settled: (header: ProxyHeader | string) => void,
): void {
  let bytes: Buffer = Buffer.alloc(0);
  const settle = (header: ProxyHeader | string): void => {
    cancelTimeout();
    socket.off("data", received);
    socket.off("end", ended);
    socket.pause();
    if (typeof header !== "string" && bytes.length > header.end) {
      socket.unshift(bytes.subarray(header.end));
    }
    settled(header);
  };
  const received = (piece: Buffer): void => {
    bytes = Buffer.concat([bytes, piece]);
    const header = readProxyHeader(bytes);
    if (header !== undefined) settle(header);
  };
  const ended = (): void => settle("it ended before its PROXY header did");
  const cancelTimeout = startPeerTimeout(systemClock, HEADER_TIMEOUT_MS, () => {
    settle(`its PROXY header did not come within ${HEADER_TIMEOUT_MS} ms`);
  });
  socket.on("data", received);
  socket.on("end", ended);
  socket.once("close", cancelTimeout);
}
