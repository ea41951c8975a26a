import { parseBodyLength } from "../http1-parser/body-framing.ts";

/** The length of a body that has no Content-Length. */
export const UNKNOWN_LENGTH = Number.POSITIVE_INFINITY;

export const INVALID_LENGTH_MESSAGE = "Content-Length is repeated, or not a whole number";

/** @param known the length from an earlier Content-Length. @returns NaN for a repeated or invalid header. */
export function parseContentLength(value: string, known: number): number {
  return known === UNKNOWN_LENGTH ? parseBodyLength(value) : Number.NaN;
}

/**
 * Whether a body's length differs from its Content-Length. Such a message is not forwarded, because the peer might
 * close the connection, which other clients share. Source: RFC 9113, 8.1.1.
 *
 * @param left the number of bytes still expected.
 */
export function isBodyLengthMismatch(left: number, isEnd: boolean): boolean {
  return left < 0 || (isEnd && left > 0 && left !== UNKNOWN_LENGTH);
}
