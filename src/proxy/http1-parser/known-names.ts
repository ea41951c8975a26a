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
  "x-weir-reason",
  "x-weir-refused-by",
] as const;

export type KnownHeaderName = (typeof NAMES)[number];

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
  const name = text.slice(start, end).toLowerCase();
  return candidates.find((candidate) => candidate === name) ?? callerHeaderSpelledAs(name);
}

/** CGI, WSGI and similar interfaces do not distinguish underscores from hyphens. */
function callerHeaderSpelledAs(name: string): KnownHeaderName | undefined {
  if (!name.includes("_")) return undefined;
  const hyphenated = name.replaceAll("_", "-");
  return hyphenated === CALLER_HEADER || hyphenated === CALLER_REGION_HEADER
    ? hyphenated
    : undefined;
}
