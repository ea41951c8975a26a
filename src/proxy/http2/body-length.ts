import { CONTENT_LENGTH_PATTERN } from "../http1-parser/body-framing.ts";

/** Length of a body without Content-Length. */
export const UNKNOWN_LENGTH = Number.POSITIVE_INFINITY;

export const WRONG_LENGTH = "Content-Length is repeated, or not a whole number";

/** @param known the length from an earlier Content-Length. @returns NaN for a repeated or invalid header. */
export function contentLength(value: string, known: number): number {
  return known === UNKNOWN_LENGTH && CONTENT_LENGTH_PATTERN.test(value)
    ? Number(value)
    : Number.NaN;
}

/**
 * Whether the length of a body differs from its Content-Length. Such messages are not forwarded, because peers may
 * close the connection because of them, with the streams of other clients. Source: RFC 9113, 8.1.1.
 *
 * @param left number of missing bytes.
 */
export function isBodyLengthMismatch(left: number, isEnd: boolean): boolean {
  return left < 0 || (isEnd && left > 0 && left !== UNKNOWN_LENGTH);
}
