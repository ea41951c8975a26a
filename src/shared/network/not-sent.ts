/**
 * A `Connection` header option. An instance's agent sends it if it could not connect to the instance, so that the
 * request may be retried elsewhere. The header is hop-by-hop, so it always refers to this connection. Source: RFC 9110,
 * 7.6.1.
 */
export const NOT_SENT_OPTION = "x-weir-not-sent";

export const NOT_SENT_DETAIL = "the agent beside it cannot connect to it";
