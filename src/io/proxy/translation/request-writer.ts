import { BodyFraming, LENGTH } from "../../http1/body-framing.ts";
import { literalField } from "../http2/block-builder.ts";
import { fieldsOf } from "./answer-reader.ts";

/** An HTTP/1.1 request in the form of HTTP/2. */
export interface TranslatedRequest {
  readonly method: string;
  readonly block: Buffer;
  /** Finds the end of its body. */
  readonly body: BodyFraming;
}

/** @param head for an HTTP/1.1 endpoint, with its empty line. */
export function translateRequest(head: string): TranslatedRequest {
  const lineEnd = head.indexOf("\r\n");
  const [method = "", path = ""] = head.slice(0, lineEnd).split(" ");
  const lines = head.slice(lineEnd + 2, -2);
  const fields = fieldsOf(lines);
  const host = fields.find(([name]) => name === "host")?.[1] ?? "";
  const length = fields.find(([name]) => name === "content-length")?.[1] ?? "";
  const isChunked = /^transfer-encoding:/im.test(lines);
  const blocks = [
    literalField(":method", method),
    literalField(":scheme", "http"),
    literalField(":path", path),
    literalField(":authority", host),
  ];
  for (const [name, value] of fields) {
    if (name !== "host") blocks.push(literalField(name, value));
  }
  const body = isChunked
    ? new BodyFraming("chunked")
    : new BodyFraming("length", LENGTH.test(length) ? Number(length) : 0);
  return { method, block: Buffer.concat(blocks), body };
}
