/** Each kind of stream is balanced separately, because the kinds put different loads on a replica. */
export const STREAM_KINDS = ["watch", "attach", "xds"] as const;

export type StreamKind = (typeof STREAM_KINDS)[number];

/** For each stream kind, the number of a replica's clients that could move to another replica. */
export type StreamCounts = Readonly<Record<StreamKind, number>>;

export interface PeerClientCount {
  readonly replicaId: string;
  readonly count: number;
}

/** Clients move only if a replica has less than this fraction of the mean. Random choice reaches about this level. */
const ENOUGH_SHARE = 0.9;

/** Whether some replica has so few clients that rebalancing is worth the reconnects. */
export function isClientLoadUneven(own: number, others: readonly PeerClientCount[]): boolean {
  const counts = [own, ...others.map(({ count }) => count)];
  const least = Math.min(...counts);
  return least < ENOUGH_SHARE * meanClientCount(own, others) && Math.max(...counts) - least > 1;
}

/** Returns the total number of clients that the peers need to reach an even share. */
export function clientsMissingAtPeers(own: number, others: readonly PeerClientCount[]): number {
  const mean = meanClientCount(own, others);
  return others.reduce((sum, { count }) => sum + Math.max(0, mean - count), 0);
}

/**
 * Chooses destinations for the clients above this replica's even share. Each peer receives clients in proportion to its
 * deficit, so replicas that decide simultaneously fill all deficits without coordination, and no client moves twice.
 * @returns one replica id per client to move, at most `limit`
 */
export function planSurplusMoves(
  own: number,
  others: readonly PeerClientCount[],
  limit: number,
): string[] {
  const mean = meanClientCount(own, others);
  return apportion(Math.min(limit, own - Math.ceil(mean)), mean, others);
}

export function planShutdownMoves(own: number, others: readonly PeerClientCount[]): string[] {
  if (others.length === 0) return [];
  return apportion(
    own,
    (meanClientCount(own, others) * (others.length + 1)) / others.length,
    others,
  );
}

/** Returns the number of clients that each replica would have if clients were spread evenly. */
export function meanClientCount(own: number, others: readonly PeerClientCount[]): number {
  return others.reduce((sum, { count }) => sum + count, own) / (others.length + 1);
}

function apportion(moveCount: number, level: number, others: readonly PeerClientCount[]): string[] {
  const gaps = others.map(({ count }) => Math.max(0, level - count));
  const total = gaps.reduce((sum, gap) => sum + gap, 0);
  const moves: string[] = [];
  let filled = 0;
  for (const [i, { replicaId }] of others.entries()) {
    filled += gaps[i] ?? 0;
    while (moves.length < Math.round((moveCount * filled) / total)) moves.push(replicaId);
  }
  return moves;
}
