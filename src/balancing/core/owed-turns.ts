import type { EndpointLoad } from "./endpoint-load.ts";

/** An endpoint with this many unanswered requests may be hung. */
const MAX_UNANSWERED = 3;

const MIN_SPEED = 0.8;

/**
 * Whether an endpoint later regains the picks that it lost to less loaded endpoints, so that a few long requests do not
 * reduce its share. False if the endpoint is slow or may be hung.
 */
export function isRepaidLostPicks({ unanswered, likelySpeed }: EndpointLoad): boolean {
  return unanswered < MAX_UNANSWERED && likelySpeed >= MIN_SPEED;
}

/** When loads are compared, this many lost picks (`owedTurns`) offset one request in flight. */
export const LOST_PICKS_PER_REQUEST = 5;

/** Redirects a pick from `holder` to the less loaded `taker`, and records which endpoint was picked first. */
export function redirectPick(holder: EndpointLoad, taker: EndpointLoad): EndpointLoad {
  const first = holder.takenFrom ?? holder;
  holder.takenFrom = undefined;
  taker.takenFrom = first;
  return taker;
}
