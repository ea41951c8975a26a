/**
 * A `Connection` header option. An instance's agent sends it if it could not connect to the instance, so that any
 * request may be retried elsewhere. The header is hop-by-hop, so it always refers to this connection. Source: RFC 9110,
 * 7.6.1.
 */
export const NOT_SENT_HEADER_TOKEN = "x-weir-not-sent";

export const NOT_SENT_ERROR_TEXT = "the agent beside it cannot connect to it";

/**
 * The same kind of option, for a request that the instance may have read before its connection broke. A calling agent
 * handles the response as that failure, and any other client sees an error that it does not repeat.
 */
export const BROKEN_HEADER_TOKEN = "x-weir-broken";

export const BROKEN_ERROR_TEXT = "it closed the connection";
