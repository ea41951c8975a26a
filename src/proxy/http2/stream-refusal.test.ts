import { expect, test } from "vitest";
import { FakeStreamConnection } from "../../../test/support/proxy/fake-carrier.ts";
import type { Refusal } from "../http1-parser/refusal.ts";
import { HeaderReader } from "./header-reader.ts";
import { Http2Stream } from "./http2-stream.ts";
import { grpcStatusTrailers, refuseStream } from "./stream-refusal.ts";
import { WindowBudget } from "./window-budget.ts";

function fieldsOf(block: Buffer): Record<string, string> {
  const reader = new HeaderReader();
  const fields: Record<string, string> = {};
  reader.begin(block, 0, block.length);
  while (reader.next()) fields[reader.name.text] = reader.value;
  return fields;
}

test.each([
  { message: "later", text: "later" },
  { message: "100 %", text: "100 %25" },
  { message: "a\nb\tc\x7f", text: "a%0Ab%09c%7F" },
  { message: "übel ✗", text: "%C3%BCbel %E2%9C%97" },
  { message: 'a "b" ~', text: 'a "b" ~' },
])("the gRPC status message $message is percent-encoded as $text", ({ message, text }) => {
  expect(fieldsOf(grpcStatusTrailers(14, message))).toEqual({
    "grpc-status": "14",
    "grpc-message": text,
  });
  expect(decodeURIComponent(text)).toBe(message);
});

test("a long gRPC status message is truncated without breaking its percent-encoding", () => {
  const { "grpc-message": text = "" } = fieldsOf(
    grpcStatusTrailers(14, `${"✗".repeat(999)}😀 and more`),
  );
  expect(text.length).toBeLessThan(10_000);
  expect(() => decodeURIComponent(text)).not.toThrow();
});

/** Refuses a stream with `status`. @returns the header fields and the body that were sent */
function refuse(asked: { readonly method: string; readonly isGrpc: boolean }, status: number) {
  const carrier = new FakeStreamConnection(1_000, true);
  const stream = new Http2Stream(1, carrier, 1_000, new WindowBudget(0));
  stream.hasPeerEnded = true;
  const blocks: Buffer[] = [];
  carrier.output.headers = (_flags, _id, block) => void blocks.push(block);
  const refusal: Refusal = { status, reason: "UH", message: "why" };
  refuseStream(stream, asked, refusal);
  expect(stream.isClosed).toBe(true);
  return { fields: fieldsOf(Buffer.concat(blocks)), body: carrier.text };
}

test("a refused HTTP request gets a status and a message, and a refused HEAD request only the status", () => {
  const { fields, body } = refuse({ method: "GET", isGrpc: false }, 503);
  expect(fields).toMatchObject({
    ":status": "503",
    "x-weir-reason": "UH",
    "content-length": String(body.length),
  });
  expect(body).toBe("why\n");
  expect(refuse({ method: "HEAD", isGrpc: false }, 503)).toEqual({ fields, body: "" });
});

test.each([
  { status: 400, code: "3" },
  { status: 401, code: "16" },
  { status: 404, code: "14" },
  { status: 407, code: "16" },
  { status: 431, code: "3" },
  { status: 503, code: "14" },
  { status: 504, code: "4" },
])("a gRPC client gets code $code for a refusal with HTTP status $status", ({ status, code }) => {
  const { fields, body } = refuse({ method: "POST", isGrpc: true }, status);
  expect(fields).toMatchObject({ ":status": "200", "grpc-status": code, "grpc-message": "why" });
  expect(body).toBe("");
});
