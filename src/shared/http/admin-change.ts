import type { IncomingMessage } from "node:http";
import { checkJsonLimits } from "../core/json-limits.ts";
import { isJsonObject, parseJsonOrUndefined } from "../core/parse-json.ts";
import { invalidArgument } from "../core/violations.ts";
import type { AdminHosts } from "./admin-hosts.ts";
import type { AdminPostRequest } from "./admin-http.ts";
import type { HttpAnswer } from "./http-answer.ts";

/** The size limit of a POST body. Such a request only names an instance or a policy, in a few hundred bytes. */
const MAX_BODY_BYTES = 16 * 1_024;

/**
 * Rejects a change request that may be cross-site (CSRF). Requiring JSON forces a CORS preflight, which this port
 * rejects. Browsers also send an Origin header, which must name this port's own page.
 */
export function rejectCrossSiteChange(
  { headers }: IncomingMessage,
  hosts: AdminHosts,
): HttpAnswer | undefined {
  const [type = ""] = (headers["content-type"] ?? "").split(";");
  if (type.trim().toLowerCase() !== "application/json") {
    return {
      status: 415,
      body: "a change is a JSON object: send Content-Type: application/json\n",
    };
  }
  return hosts.refusalOfOrigin(headers);
}

/** @throws MeshError INVALID_ARGUMENT */
export async function readJsonObjectBody(
  request: IncomingMessage,
): Promise<AdminPostRequest["fields"]> {
  const pieces: Buffer[] = [];
  let size = 0;
  for await (const piece of request as AsyncIterable<Buffer>) {
    size += piece.length;
    // An oversized body is still read to its end, because stopping would close the connection without a response.
    if (size <= MAX_BODY_BYTES) pieces.push(piece);
  }
  if (size > MAX_BODY_BYTES) throw wrongBody(`is longer than ${MAX_BODY_BYTES} bytes`);
  const fields = parsed(Buffer.concat(pieces).toString());
  if (isJsonObject(fields)) return fields;
  throw wrongBody('is not a JSON object, such as {"service": "orders"}');
}

function parsed(text: string): unknown {
  checkJsonLimits(text);
  return parseJsonOrUndefined(text);
}

function wrongBody(description: string): Error {
  return invalidArgument([{ field: "body", description }]);
}
