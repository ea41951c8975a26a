import type { EndpointLoad } from "./endpoint-load.ts";

/** So many requests without any response, and an endpoint may hang. */
const MAX_UNANSWERED = 3;

const MIN_SPEED = 0.8;

/**
 * Whether the turns that an endpoint lost count for it. They do so that a few long requests, which need not delay any other,
 * do not keep it from its share. They do not when it hangs or is slow.
 */
export function claimsOwedTurns({ unanswered, likelySpeed }: EndpointLoad): boolean {
  return unanswered < MAX_UNANSWERED && likelySpeed >= MIN_SPEED;
}

/** So many owed turns outweigh one request in flight. */
export const TURNS_PER_REQUEST = 5;

/** Gives a turn to a less loaded endpoint. It stays owed to its first holder. */
export function passTurn(holder: EndpointLoad, taker: EndpointLoad): EndpointLoad {
  const first = holder.takenFrom ?? holder;
  holder.takenFrom = undefined;
  taker.takenFrom = first;
  return taker;
}
