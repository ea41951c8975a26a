/** The optional access log fields that a tap also shows. Each has a field in `tap.proto`. */
export const TAPPED_DETAILS = ["grpcCode", "outcome", "refusedBy"] as const;

export type TappedDetails = {
  readonly [Name in (typeof TAPPED_DETAILS)[number]]?: string | undefined;
};

/** Limits the length of a detail, because clients or operators may control its text. */
const MAX_DETAIL_LENGTH = 200;

export function tappedDetailsOf(source: TappedDetails): TappedDetails {
  const details: Record<string, string> = {};
  for (const name of TAPPED_DETAILS) {
    const text = source[name];
    if (text) details[name] = text.slice(0, MAX_DETAIL_LENGTH);
  }
  return details;
}

/** A request as an agent's `/tap` page shows it: without query, headers and bodies, which hold secrets. */
export interface TappedRequest extends TappedDetails {
  /** When the request ended, in milliseconds since 1970. */
  readonly atMs: number;
  /** `in`: a request from another machine to the agent's local instance. `out`: a request that the agent load-balanced. */
  readonly direction: "in" | "out";
  readonly method: string;
  readonly path: string;
  /** The last endpoint's id; `""` when none was picked. */
  readonly endpoint: string;
  /** The response status; 0 if the client disconnected before the response. */
  readonly status: number;
  readonly durationMs: number;
  readonly attempts: number;
  /** The comma-separated flags of the access log; `""` if there are none. */
  readonly flags: string;
  readonly isFailed: boolean;
  /** The agent that handled the request, if several agents are tapped. */
  readonly agent?: string;
}

export interface AgentTapPage {
  /** The cursor to pass to the next poll. */
  readonly sequence: number;
  /** The number of requests that were dropped from `requests` because of the limit. */
  readonly leftOut: number;
  /** The oldest first. */
  readonly requests: readonly TappedRequest[];
}
