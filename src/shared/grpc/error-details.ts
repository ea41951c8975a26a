import type { Any } from "../../gen/google/protobuf/any.ts";
import {
  BadRequest,
  ErrorInfo,
  QuotaFailure,
  RetryInfo,
} from "../../gen/google/rpc/error_details.ts";
import { Status } from "../../gen/google/rpc/status.ts";
import type { MeshError, MeshErrorDetail } from "../core/mesh-error.ts";
import { durationToMs, msToDuration } from "../wire/duration.ts";

/** ErrorInfo's domain, which makes its reasons globally unique. */
const DOMAIN = "weir.dev";

/** Limits on ErrorInfo's metadata, so that ErrorInfo always fits into a gRPC status. */
const MAX_INFO_PAIRS = 8;
const MAX_INFO_CHARACTERS = 128;

const TYPE_PREFIX = "type.googleapis.com/google.rpc.";

/** Encodes an error's gRPC status details, most important first, so that the list can be truncated. */
export function encodeErrorDetails({ code, detail }: MeshError): Any[] {
  const metadata = new Map(
    Object.entries(detail.info ?? {})
      .slice(0, MAX_INFO_PAIRS)
      .map(([key, value]) => [short(key), short(value)]),
  );
  const details = [
    any("ErrorInfo", ErrorInfo.encode({ reason: code, domain: DOMAIN, metadata }).finish()),
  ];
  const { retryAfterMs, quota, violations } = detail;
  if (retryAfterMs !== undefined) {
    const retryDelay = msToDuration(retryAfterMs);
    details.push(any("RetryInfo", RetryInfo.encode({ retryDelay }).finish()));
  }
  if (quota !== undefined) details.push(any("QuotaFailure", quotaFailure(quota)));
  if (violations !== undefined) details.push(any("BadRequest", badRequest(violations)));
  return details;
}

function short(text: string): string {
  return text.slice(0, MAX_INFO_CHARACTERS).toWellFormed();
}

function any(type: string, value: Uint8Array): Any {
  return { typeUrl: TYPE_PREFIX + type, value: Buffer.from(value) };
}

function quotaFailure(quota: NonNullable<MeshErrorDetail["quota"]>): Uint8Array {
  const violation = {
    subject: quota.subject.toWellFormed(),
    description: quota.description.toWellFormed(),
    apiService: "",
    quotaMetric: "",
    quotaId: "",
    quotaDimensions: new Map(),
    quotaValue: 0n,
  };
  return QuotaFailure.encode({ violations: [violation] }).finish();
}

function badRequest(violations: NonNullable<MeshErrorDetail["violations"]>): Uint8Array {
  const fieldViolations = violations.map(({ field, description }) => ({
    field: field.toWellFormed(),
    description: description.toWellFormed(),
    reason: "",
    localizedMessage: undefined,
  }));
  return BadRequest.encode({ fieldViolations }).finish();
}

export interface DecodedErrorDetails {
  readonly reason: string;
  readonly detail: MeshErrorDetail;
}

/** Decodes the details of a `google.rpc.Status`. @returns `undefined` if they are malformed or not from Weir. */
export function decodeErrorDetails(bytes: Uint8Array): DecodedErrorDetails | undefined {
  try {
    const found = new Map(
      Status.decode(bytes).details.map(({ typeUrl, value }) => [typeUrl, value]),
    );
    const read = <T>(type: string, message: { decode(bytes: Uint8Array): T }): T | undefined => {
      const value = found.get(TYPE_PREFIX + type);
      return value && message.decode(value);
    };
    const info = read("ErrorInfo", ErrorInfo);
    if (info?.domain !== DOMAIN) return undefined;
    return {
      reason: info.reason,
      detail: {
        ...infoOf(info),
        ...retryOf(read("RetryInfo", RetryInfo)),
        ...quotaOf(read("QuotaFailure", QuotaFailure)),
        ...violationsOf(read("BadRequest", BadRequest)),
      },
    };
  } catch {
    // Ignore malformed details. The error keeps its code and message.
    return undefined;
  }
}

function infoOf({ metadata }: ErrorInfo): MeshErrorDetail {
  return metadata.size === 0 ? {} : { info: Object.fromEntries(metadata) };
}

function retryOf(message: RetryInfo | undefined): MeshErrorDetail {
  const retryAfterMs = durationToMs(message?.retryDelay);
  return retryAfterMs === undefined ? {} : { retryAfterMs };
}

function quotaOf(message: QuotaFailure | undefined): MeshErrorDetail {
  const [first] = message?.violations ?? [];
  if (first === undefined) return {};
  return { quota: { subject: first.subject, description: first.description } };
}

function violationsOf(message: BadRequest | undefined): MeshErrorDetail {
  if (message === undefined) return {};
  const violations = message.fieldViolations.map(({ field, description }) => ({
    field,
    description,
  }));
  return { violations };
}
