import type { IncomingHttpHeaders } from "node:http";

/**
 * Returns the delay that a response's `Retry-After` header asks for, as seconds or as a date. A date is compared with
 * the response's `Date` header, because the server's clock may differ from this machine's.
 */
export function parseRetryAfterMs({
  "retry-after": after = "",
  date = "",
}: IncomingHttpHeaders): number | undefined {
  const delayMs = /^\d+(\.\d+)?$/.test(after)
    ? Number(after) * 1_000
    : Date.parse(after) - (Date.parse(date) || Date.now());
  return delayMs > 0 ? delayMs : undefined;
}
