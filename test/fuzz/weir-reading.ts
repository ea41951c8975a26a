import { HeadFields } from "../../src/io/http1/head-fields.ts";
import { behindEmptyLines, headAt, RequestHead } from "../../src/io/http1/request-head.ts";
import type { Message, Reading } from "./reading.ts";

/** Hears of each whole request, and of its body with its framing. */
export type OnRequest = (head: RequestHead, message: Message, body: Buffer) => void;

/** What the agent makes of these bytes: as its connections read them, without their sockets. */
export function readWithWeir(bytes: Buffer, onRequest?: OnRequest): Reading {
  const messages: Message[] = [];
  let at = 0;
  while (at < bytes.length) {
    at = behindEmptyLines(bytes, at);
    const text = headAt(bytes, at);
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
    if (!head.keepsConnection) return { messages, fault: CLOSED };
  }
  return { messages, fault: "" };
}

/** Behind the last request of a connection nothing is read. */
export const CLOSED = "closed";

function joined(bytes: Buffer, runs: readonly number[]): string {
  let body = "";
  for (let i = 0; i < runs.length; i += 2) body += bytes.toString("latin1", runs[i], runs[i + 1]);
  return body;
}

function fieldsOf(text: string): [string, string][] {
  const fields: [string, string][] = [];
  const reader = new HeadFields();
  reader.begin(text, text.indexOf("\r\n") + 2, text.length - 2);
  while (reader.next()) fields.push([reader.name.toLowerCase(), reader.value]);
  return fields;
}
