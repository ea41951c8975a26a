import type { EndpointLoad } from "./endpoint-load.ts";

/** An endpoint with this many unanswered requests may be hung. */
const MAX_UNANSWERED = 3;

const MIN_SPEED = 0.8;

/**
 * Whether an endpoint is compensated for the turns that it lost, so that a few long requests do not deprive it of its
 * share. False if the endpoint is slow or may be hung.
 */
export function getsLostTurnsBack({ unanswered, likelySpeed }: EndpointLoad): boolean {
  return unanswered < MAX_UNANSWERED && likelySpeed >= MIN_SPEED;
}

/** In load comparisons, this many `owedTurns` cancel out one request in flight. */
export const TURNS_PER_REQUEST = 5;

/** Gives a turn to a less loaded endpoint, and records that the turn is owed to its original holder. */
export function passTurn(holder: EndpointLoad, taker: EndpointLoad): EndpointLoad {
  const first = holder.takenFrom ?? holder;
  holder.takenFrom = undefined;
  taker.takenFrom = first;
  return taker;
}
