import type { IncomingMessage } from "node:http";
import { limitJson } from "../../core/model/json-limits.ts";
import { invalidArgument } from "../../core/model/violations.ts";
import type { AdminChange } from "../../ports/admin-http.ts";
import type { HttpAnswer } from "../../ports/http-answer.ts";

/** A change names an instance or a policy: some hundred bytes. */
const MAX_BODY_BYTES = 16 * 1_024;

/**
 * Refuses a change that another web page may have sent through its visitor's browser. A browser asks this port
 * before it sends JSON for another page, and is refused; it also names the page's origin.
 */
export function refusalOfChange({ headers }: IncomingMessage): HttpAnswer | undefined {
  const [type = ""] = (headers["content-type"] ?? "").split(";");
  if (type.trim().toLowerCase() !== "application/json") {
    return {
      status: 415,
      body: "a change is a JSON object: send Content-Type: application/json\n",
    };
  }
  if (headers.origin === undefined || hostOf(headers.origin) === headers.host) return undefined;
  return {
    status: 403,
    body: "another web page asked for this change: use this port's own page\n",
  };
}

function hostOf(origin: string): string | undefined {
  return URL.canParse(origin) ? new URL(origin).host : undefined;
}

/** @throws MeshError INVALID_ARGUMENT */
export async function fieldsOf(request: IncomingMessage): Promise<AdminChange["fields"]> {
  const pieces: Buffer[] = [];
  let size = 0;
  for await (const piece of request as AsyncIterable<Buffer>) {
    size += piece.length;
    // Read to its end all the same: leaving early would close the connection without an answer.
    if (size <= MAX_BODY_BYTES) pieces.push(piece);
  }
  if (size > MAX_BODY_BYTES) throw wrongBody(`is longer than ${MAX_BODY_BYTES} bytes`);
  const fields = parsed(Buffer.concat(pieces).toString());
  if (typeof fields === "object" && fields !== null && !Array.isArray(fields)) {
    return fields as AdminChange["fields"];
  }
  throw wrongBody('is not a JSON object, such as {"service": "orders"}');
}

function parsed(text: string): unknown {
  limitJson(text);
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}

function wrongBody(description: string): Error {
  return invalidArgument([{ field: "body", description }]);
}
