import type { Socket } from "node:net";

/** A silent connection outlasts an outage of 80 s, and a dead peer is detected after 2 minutes. */
const PROBES = { delayMs: 30_000, intervalMs: 10_000, count: 9 } as const;

/**
 * Turns on TCP keepalive, which detects dead machines while a connection is silent for hours. Node ignores the
 * interval and the count before 24.19, and then gives up after ten probes a second apart.
 */
export function enableKeepAlive<Kind extends Socket>(socket: Kind): Kind {
  return socket.setKeepAlive(true, PROBES.delayMs, PROBES.intervalMs, PROBES.count);
}
