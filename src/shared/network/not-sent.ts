/**
 * A `Connection` header option. An instance's agent sends it if it could not connect to the instance, so that any
 * request may be retried elsewhere. The header is hop-by-hop, so it always refers to this connection. Source: RFC 9110,
 * 7.6.1.
 */
export const NOT_SENT_HEADER_TOKEN = "x-weir-not-sent";

export const NOT_SENT_ERROR_TEXT = "the agent beside it cannot connect to it";
