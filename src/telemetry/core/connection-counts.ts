/**
 * Why a TCP connection or an upgraded connection closed. The names are metric labels.
 * - `client`, `instance`: that side closed the connection first.
 * - `dropped`: the instance closed or reset it without sending more than a greeting, at once or after client data.
 * - `unanswered`: the client sent data and closed it without getting a reply, as in one-way protocols.
 * - `reset`: the connection to the instance broke in another way.
 * - `idle`: the idle timeout passed.
 * - `mesh`: Weir closed the connection, for example after an eviction.
 */
export const CLOSE_REASONS = [
  "client",
  "instance",
  "dropped",
  "unanswered",
  "reset",
  "idle",
  "mesh",
] as const;

export type CloseReason = (typeof CLOSE_REASONS)[number];

/** The counters of TCP connections and upgraded connections, such as WebSockets. */
export interface ConnectionCounts {
  /** The connections that were open at the time of the reading. */
  readonly open: number;
  readonly opened: number;
  /** From clients to instances. */
  readonly sentBytes: number;
  /** From instances to clients. */
  readonly receivedBytes: number;
  readonly closed: Readonly<Record<CloseReason, number>>;
}

export function countsByCloseReason(
  countOf: (reason: CloseReason) => number,
): Record<CloseReason, number> {
  const counts: Partial<Record<CloseReason, number>> = {};
  for (const reason of CLOSE_REASONS) counts[reason] = countOf(reason);
  return counts as Record<CloseReason, number>;
}

export const NO_CONNECTIONS: ConnectionCounts = {
  open: 0,
  opened: 0,
  sentBytes: 0,
  receivedBytes: 0,
  closed: countsByCloseReason(() => 0),
};

export function combineConnections(
  a: ConnectionCounts,
  b: ConnectionCounts,
  combine: (a: number, b: number) => number,
): ConnectionCounts {
  return {
    open: combine(a.open, b.open),
    opened: combine(a.opened, b.opened),
    sentBytes: combine(a.sentBytes, b.sentBytes),
    receivedBytes: combine(a.receivedBytes, b.receivedBytes),
    closed: countsByCloseReason((reason) => combine(a.closed[reason], b.closed[reason])),
  };
}

/** Adds two readings. `undefined` stands for traffic without connections. */
export function sumOfConnections<A extends ConnectionCounts | undefined>(
  a: A,
  b: ConnectionCounts | undefined,
): ConnectionCounts | A {
  return a && b ? combineConnections(a, b, (x, y) => x + y) : (b ?? a);
}

/** Returns the change between two readings, or `undefined` if no connection was open between them. */
export function connectionsSince(
  now: ConnectionCounts | undefined,
  earlier: ConnectionCounts = NO_CONNECTIONS,
): ConnectionCounts | undefined {
  if (now === undefined || (earlier.open === 0 && now.opened === earlier.opened)) return undefined;
  return { ...combineConnections(now, earlier, (x, y) => Math.max(0, x - y)), open: now.open };
}

export function closedCount({ closed }: ConnectionCounts): number {
  return CLOSE_REASONS.reduce((sum, reason) => sum + closed[reason], 0);
}
