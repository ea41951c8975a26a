import { CALLER_HEADER, CALLER_REGION_HEADER } from "../../shared/core/mesh-tls.ts";

/** Fields that the proxy reads, changes or removes. All others are copied unread. */
const NAMES = [
  "connection",
  "content-length",
  "endpoint-load-metrics",
  "endpoint-load-metrics-format",
  "expect",
  "grpc-status",
  "host",
  "http2-settings",
  "keep-alive",
  "proxy-authenticate",
  "proxy-authentication-info",
  "proxy-authorization",
  "proxy-connection",
  "te",
  "traceparent",
  "transfer-encoding",
  "upgrade",
  "x-forwarded-for",
  "x-forwarded-host",
  "x-forwarded-prefix",
  "x-forwarded-proto",
  "x-weir-caller",
  "x-weir-caller-region",
  "x-weir-public",
  "x-weir-reason",
  "x-weir-refused-by",
  "x-weir-view",
] as const;

export type KnownHeaderName = (typeof NAMES)[number];

/** The source of a case-insensitive pattern that matches at least every name that `findKnownHeaderName` knows. */
export const KNOWN_NAME_PATTERN = `${NAMES.join("|")}|x[-_]weir[-_]caller(?:[-_]region)?`;

/** Known names by first letter and length. This lookup rejects nearly all other names without copying their text. */
const CANDIDATES = Array.from({ length: 32 * 32 }, (): KnownHeaderName[] | undefined => undefined);
for (const name of NAMES) {
  const slot = slotOf(name.charCodeAt(0), name.length);
  CANDIDATES[slot] = [...(CANDIDATES[slot] ?? []), name];
}

function slotOf(firstCode: number, length: number): number {
  return ((firstCode & 31) << 5) | (length & 31);
}

/** @returns the name in lower case; `undefined` for a field that is copied unread. */
export function findKnownHeaderName(
  text: string,
  start: number,
  end: number,
): KnownHeaderName | undefined {
  const candidates = CANDIDATES[slotOf(text.charCodeAt(start), end - start)];
  if (candidates === undefined) return undefined;
  for (const name of candidates)
    if (name.length === end - start && hasNameAt(text, start, name)) return name;
  return callerHeaderSpelledAs(text.slice(start, end).toLowerCase());
}

/** Compares without regard to case, and without copying the text. @param name in lower case */
export function hasNameAt(text: string, start: number, name: string): boolean {
  for (let at = 0; at < name.length; at++) {
    const code = text.charCodeAt(start + at);
    if ((code >= 65 && code <= 90 ? code + 32 : code) !== name.charCodeAt(at)) return false;
  }
  return true;
}

/** CGI, WSGI and similar interfaces do not distinguish underscores from hyphens. */
function callerHeaderSpelledAs(name: string): KnownHeaderName | undefined {
  if (!name.includes("_")) return undefined;
  const hyphenated = name.replaceAll("_", "-");
  return hyphenated === CALLER_HEADER || hyphenated === CALLER_REGION_HEADER
    ? hyphenated
    : undefined;
}
