import { CALLER_HEADER, CALLER_REGION_HEADER } from "../../shared/core/mesh-tls.ts";

/** Classifies a header field for the relay. Fields of the kind `other` are copied without decoding. */
export type FieldKind =
  | ":authority"
  | ":method"
  | ":path"
  | ":scheme"
  | ":status"
  /** A pseudo-header that HTTP/2 does not define. */
  | ":unknown"
  | "content-length"
  | "content-type"
  | "endpoint-load-metrics"
  | "endpoint-load-metrics-bin"
  | "endpoint-load-metrics-format"
  | "grpc-status"
  | "grpc-timeout"
  | "host"
  | "te"
  | "traceparent"
  | "proxy-authorization"
  | "x-forwarded-for"
  | "x-forwarded-host"
  | "x-forwarded-prefix"
  | "x-forwarded-proto"
  | "x-weir-public"
  | "x-weir-reason"
  | "x-weir-refused-by"
  | "x-weir-view"
  /** A header that names the caller or its region, in any spelling that servers treat as equivalent. */
  | "caller"
  /** A header that is meant only for the first proxy, and is not forwarded. */
  | "proxy"
  /** Applies to HTTP/1.1 connections only. Source: RFC 9113, 8.2.2. */
  | "hop"
  /** A field name that HTTP/2 does not allow. */
  | "invalid"
  | "other";

/** The name of a field. Known names share one object. */
export interface FieldName {
  readonly text: string;
  readonly kind: FieldKind;
}

const READ: readonly FieldKind[] = [
  ":authority",
  ":method",
  ":path",
  ":scheme",
  ":status",
  "content-length",
  "content-type",
  "endpoint-load-metrics",
  "endpoint-load-metrics-bin",
  "endpoint-load-metrics-format",
  "grpc-status",
  "grpc-timeout",
  "host",
  "te",
  "traceparent",
  "proxy-authorization",
  "x-forwarded-for",
  "x-forwarded-host",
  "x-forwarded-prefix",
  "x-forwarded-proto",
  "x-weir-public",
  "x-weir-reason",
  "x-weir-refused-by",
  "x-weir-view",
];

const HOP: ReadonlySet<string> = new Set([
  "connection",
  "http2-settings",
  "keep-alive",
  "proxy-connection",
  "transfer-encoding",
  "upgrade",
]);

const PROXY: ReadonlySet<string> = new Set(["proxy-authenticate", "proxy-authentication-info"]);

/** Names that RFC 9113, 8.2.1, allows: no upper case, and a colon only as the first character. */
const NAME = /^:?[!#$%&'*+\-.^_`|~0-9a-z]+$/;

export const INVALID_NAME_MESSAGE = "a header's name is invalid, or not in lower case";

function kindOf(text: string): FieldKind {
  // Return the constant instead of the decoded text, because V8 compares constants by address.
  const read = READ.find((kind) => kind === text);
  if (read !== undefined) return read;
  if (!NAME.test(text)) return "invalid";
  if (HOP.has(text)) return "hop";
  const hyphenated = text.replaceAll("_", "-");
  if (hyphenated === CALLER_HEADER || hyphenated === CALLER_REGION_HEADER) return "caller";
  if (PROXY.has(text)) return "proxy";
  return text.startsWith(":") ? ":unknown" : "other";
}

/** @param text in lower case. */
export function classifyFieldName(text: string): FieldName {
  return { text, kind: kindOf(text) };
}
