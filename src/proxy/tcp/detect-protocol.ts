import { MAX_HEAD_BYTES } from "../http1-parser/request-head.ts";

export type DetectedProtocol = "http" | "other" | "unclear";

const METHOD = "[!#$%&'*+\\-.^_`|~0-9A-Za-z]";

/** Matches all versions; HTTP/2 starts with `PRI * HTTP/2.0`. Source: RFC 9112, 3, and RFC 9113, 3.4. */
const REQUEST_LINE = new RegExp(`^${METHOD}+ [^\\0-\\x20\\x7f]+ HTTP/[0-9]\\.[0-9]\\r?$`);

/** Matches any prefix of an HTTP request line. */
const BEGINNING = new RegExp(
  `^${METHOD}+(?: (?:[^\\0-\\x20\\x7f]+(?: [HTP]{0,4}/?[0-9]?\\.?[0-9]?\\r?)?)?)?$`,
);

/**
 * Detects whether a client uses HTTP. This needs the complete first line, because commands of other protocols, such as
 * `PING`, look like HTTP methods.
 * @param bytes all bytes received so far.
 */
export function detectClientProtocol(bytes: Buffer): DetectedProtocol {
  const lineEnd = bytes.indexOf("\n");
  const line = bytes.toString("latin1", 0, lineEnd === -1 ? bytes.length : lineEnd);
  if (lineEnd !== -1) return REQUEST_LINE.test(line) ? "http" : "other";
  if (!BEGINNING.test(line)) return "other";
  // The HTTP relay refuses such a long line with a proper response.
  return bytes.length > MAX_HEAD_BYTES ? "http" : "unclear";
}
