// The API reports these problems only as text, and the rules of `weir check` choose a remedy by the phrase.
// Older agents and replicas use the same phrases, so do not reword them.

/** Ends the problem of a host for which a gateway never orders a certificate. */
export const NEEDS_FILE = "add a file for it to certificates";

/** Starts the reason of a gateway that is not ready because its Route does not exist. */
export const NO_ROUTE = "there is no Route";

/** Marks a problem as a damaged file that was renamed, in contrast to a failed write. */
export const SET_ASIDE = "it was set aside as";
