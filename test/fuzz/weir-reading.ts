import { HeadFieldReader } from "../../src/proxy/http1-parser/head-fields.ts";
import {
  RequestHead,
  readHeadText,
  skipLeadingEmptyLines,
} from "../../src/proxy/http1-parser/request-head.ts";
import type { HttpParseResult, ParsedHttpMessage } from "./reading.ts";

/** Called for each complete request. `body` includes its framing. */
export type RequestCallback = (head: RequestHead, message: ParsedHttpMessage, body: Buffer) => void;

/** Parses the bytes in the same way as the agent's connections, but without a socket. */
export function readWithWeir(bytes: Buffer, onRequest?: RequestCallback): HttpParseResult {
  const messages: ParsedHttpMessage[] = [];
  let at = 0;
  while (at < bytes.length) {
    at = skipLeadingEmptyLines(bytes, at);
    const text = readHeadText(bytes, at);
    if (text === undefined) break;
    if (typeof text !== "string") return { messages, fault: text.message };
    const head = RequestHead.read(text);
    if (!(head instanceof RequestHead)) return { messages, fault: head.message };
    const framing = head.bodyFraming();
    const from = at + text.length;
    const runs: number[] = [];
    at = framing.take(bytes, from, runs);
    const { method, target } = head;
    const body =
      framing.kind === "chunked" ? joined(bytes, runs) : bytes.toString("latin1", from, at);
    const isWhole = framing.isDone;
    const message = { method, target, status: 0, fields: fieldsOf(text), body, isWhole };
    messages.push(message);
    if (framing.fault !== "") return { messages, fault: framing.fault };
    if (!isWhole) break;
    onRequest?.(head, message, bytes.subarray(from, at));
    if (!head.keepsConnection) return { messages, fault: CLOSED_FAULT };
  }
  return { messages, fault: "" };
}

/** The `fault` value when parsing stopped because a request closed the connection. */
export const CLOSED_FAULT = "closed";

function joined(bytes: Buffer, runs: readonly number[]): string {
  let body = "";
  for (let i = 0; i < runs.length; i += 2) body += bytes.toString("latin1", runs[i], runs[i + 1]);
  return body;
}

function fieldsOf(text: string): [string, string][] {
  const fields: [string, string][] = [];
  const reader = new HeadFieldReader();
  reader.begin(text, text.indexOf("\r\n") + 2, text.length - 2);
  while (reader.next()) fields.push([reader.name.toLowerCase(), reader.value]);
  return fields;
}
