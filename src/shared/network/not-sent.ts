/**
 * A `Connection` option by which an instance's agent reports that it could not connect to the instance, so that any
 * request may be retried elsewhere. It is hop-by-hop, so it always refers to this connection. Source: RFC 9110, 7.6.1.
 */
export const NOT_SENT_OPTION = "x-weir-not-sent";

export const NOT_SENT_DETAIL = "the agent beside it cannot connect to it";
