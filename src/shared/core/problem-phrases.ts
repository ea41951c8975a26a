// The API reports these problems only as text, and the rules of `weir check` choose a remedy by the phrase.
// Older agents and replicas use the same phrases, so do not reword them.

/** The phrase that ends a gateway's problem report if a host's certificate must come from a file. */
export const NEEDS_CERT_FILE_PHRASE = "add a file for it to certificates";

/** The start of the reason that a gateway gives when it is not ready because its Route does not exist. */
export const NO_ROUTE_PHRASE = "there is no Route";

/** The phrase that shows that a problem concerns a corrupt file that was renamed, rather than a failed write. */
export const CORRUPT_FILE_PHRASE = "it was set aside as";
