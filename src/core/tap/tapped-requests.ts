/** The optional texts of an access record that a tap shows too. Each has its field in `tap.proto`. */
export const TAPPED_DETAILS = ["grpcCode", "outcome", "refusedBy"] as const;

export type TappedDetails = {
  readonly [Name in (typeof TAPPED_DETAILS)[number]]?: string | undefined;
};

/** A client or an operator may have chosen them. */
const MAX_DETAIL_LENGTH = 200;

/** Those that are not empty. */
export function detailsOf(source: TappedDetails): TappedDetails {
  const details: Record<string, string> = {};
  for (const name of TAPPED_DETAILS) {
    const text = source[name];
    if (text) details[name] = text.slice(0, MAX_DETAIL_LENGTH);
  }
  return details;
}

/** A request as an agent's `/tap` page shows it: without query, headers and bodies, which hold secrets. */
export interface TappedRequest extends TappedDetails {
  /** When it ended, in milliseconds since 1970. */
  readonly atMs: number;
  /** `in` for a request from another machine to an instance beside the agent, `out` for one that the agent balanced. */
  readonly direction: "in" | "out";
  readonly method: string;
  readonly path: string;
  /** The last endpoint's id; `""` when none was picked. */
  readonly endpoint: string;
  /** 0 when the client left before the response. */
  readonly status: number;
  readonly durationMs: number;
  readonly attempts: number;
  /** As in the access log: separated by commas; `""` without any. */
  readonly flags: string;
  readonly isFailed: boolean;
  /** Which agent it passed, where there are several. */
  readonly agent?: string;
}

/** What passed since the last poll. */
export interface TappedRequests {
  /** Names this look for the next one. */
  readonly sequence: number;
  /** How many requests passed that are not in `requests`, because too many came. */
  readonly leftOut: number;
  /** The oldest first. */
  readonly requests: readonly TappedRequest[];
}
