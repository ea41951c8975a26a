/** Each kind is spread by itself, because they cost a replica different things. */
export const STREAM_KINDS = ["watch", "attach", "xds"] as const;

export type StreamKind = (typeof STREAM_KINDS)[number];

/** The clients of one replica that could move to another one. */
export type StreamCounts = Readonly<Record<StreamKind, number>>;

/** Another replica that can take clients, and how many of one kind it has. */
export interface Taker {
  readonly replicaId: string;
  readonly count: number;
}

/** No client is moved while every replica has this much of its share: clients that choose at random are about as even. */
const ENOUGH_SHARE = 0.9;

/** Whether a replica has so few clients that moving some is worth their reconnects. */
export function isUneven(own: number, others: readonly Taker[]): boolean {
  const counts = [own, ...others.map(({ count }) => count)];
  const least = Math.min(...counts);
  return least < ENOUGH_SHARE * meanOf(own, others) && Math.max(...counts) - least > 1;
}

/** How many clients the other replicas lack of their shares. */
export function shortfall(own: number, others: readonly Taker[]): number {
  const mean = meanOf(own, others);
  return others.reduce((sum, { count }) => sum + Math.max(0, mean - count), 0);
}

/**
 * Where this replica's clients above its share should go. Each replica that lacks some gets them in proportion to what it
 * lacks, so replicas that decide at the same time fill all gaps without asking each other, and no client moves twice.
 *
 * @returns a replica's id for each client, `limit` at most
 */
export function surplusMoves(own: number, others: readonly Taker[], limit: number): string[] {
  const mean = meanOf(own, others);
  return apportion(Math.min(limit, own - Math.ceil(mean)), mean, others);
}

/** The same for all clients of a replica that stops. */
export function farewellMoves(own: number, others: readonly Taker[]): string[] {
  if (others.length === 0) return [];
  return apportion(own, (meanOf(own, others) * (others.length + 1)) / others.length, others);
}

/** The even share of each replica. */
export function meanOf(own: number, others: readonly Taker[]): number {
  return others.reduce((sum, { count }) => sum + count, own) / (others.length + 1);
}

function apportion(moveCount: number, level: number, others: readonly Taker[]): string[] {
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
