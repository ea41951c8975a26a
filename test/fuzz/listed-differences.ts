/**
 * An accepted difference between the agent's HTTP parser and Node's. `rule` gives the justification, and `fault`
 * matches the error message of the parser that rejects the input. Specific inputs are not listed.
 */
interface ListedDifference {
  readonly rule: string;
  readonly fault: RegExp;
}

/** Input that the agent rejects and Node's parser accepts. */
export const REFUSED_BY_WEIR: readonly ListedDifference[] = [
  {
    rule: "HTTP/1.1 names exactly one host: in Node that is the server's matter, not the parser's",
    fault: /Host header/,
  },
  { rule: "of the transfer codings only chunked is understood", fault: /transfer codings/ },
  { rule: "a transfer coding stands behind one space", fault: /spaces around Transfer-Encoding/ },
  { rule: "HTTP/1.0 has no chunks", fault: /needs HTTP\/1\.1/ },
  { rule: "a length has no zeros in front", fault: /Content-Length is not a whole number/ },
  { rule: "a target is one word without a fragment", fault: /request target/ },
  {
    rule: "there is no request without a version, which HTTP/0.9 had",
    fault: /not a request line/,
  },
  { rule: "other versions are another language", fault: /speaks HTTP\/1\.1/ },
  { rule: "every line ends with CR and LF", fault: /ends without CR and LF/ },
  { rule: "a trailer decides nothing about its request", fault: /cannot be a trailer/ },
];

/** Input that Node's parser rejects and the agent forwards. */
export const REFUSED_BY_NODE: readonly ListedDifference[] = [
  { rule: "any token is a method", fault: /method/ },
  { rule: "a target is the endpoint's matter", fault: /\burl\b/ },
  { rule: "chunk extensions are passed on unread", fault: /chunk extensions/ },
];

/** Responses that Node's parser rejects and the agent forwards. */
export const RESPONSES_REFUSED_BY_NODE: readonly ListedDifference[] = [
  ...REFUSED_BY_NODE,
  { rule: "an answer before the answer ends no connection", fault: /Data after/ },
];

/**
 * The rule for a 1xx response with a length. Node's parser reports no error here: it treats the following bytes as the
 * response's body. Source: RFC 9112, 6.3.
 */
export const INTERIM_BODY_RULE = "an interim response has no body, whatever length it names";

/** The rule for `Connection: close x-a`, in which Node's parser finds the option `close`. Source: RFC 9110, 5.6.1. */
export const OPTION_LIST_RULE = "only commas separate connection options";

/** @returns the rule that explains a parser error, or `undefined`. */
export function findExplainingRule(
  listed: readonly ListedDifference[],
  fault: string,
): string | undefined {
  return listed.find((difference) => difference.fault.test(fault))?.rule;
}
