import * as fc from "fast-check";
import { expect, test } from "vitest";
import { ChunkScanner } from "./chunk-scanner.ts";

const bytesOf = (text: string) => Buffer.from(text, "latin1");

/** Scans a chunked body that is split at `cuts`. @returns its content and the scanner's final state */
function read(bytes: Buffer, cuts: readonly number[] = [], isRequest = true) {
  const scanner = new ChunkScanner(isRequest);
  const ends = [...new Set(cuts.map((cut) => cut % (bytes.length + 1)))].sort((a, b) => a - b);
  let body = "";
  let at = 0;
  for (const end of [...ends, bytes.length]) {
    const piece = bytes.subarray(at, end);
    const runs: number[] = [];
    const taken = scanner.scan(piece, 0, runs);
    for (let i = 0; i < runs.length; i += 2) body += piece.toString("latin1", runs[i], runs[i + 1]);
    at += taken;
    if (taken < piece.length) break;
  }
  return { body, end: at, isDone: scanner.isDone, fault: scanner.fault };
}

test("a chunked body ends after its last chunk and its trailers", () => {
  const text = '5\r\nhello\r\n00A;x="y"\r\n 123456789\r\n0\r\nX-Sum: 7\r\nX-Note:\r\n\r\n';
  expect(read(bytesOf(`${text}GET /`))).toEqual({
    body: "hello 123456789",
    end: text.length,
    isDone: true,
    fault: "",
  });
});

test("a chunked body is parsed identically however it is split", async () => {
  const chunks = fc.array(fc.uint8Array({ minLength: 1, maxLength: 300 }), { maxLength: 6 });
  await fc.assert(
    fc.property(chunks, fc.array(fc.nat()), (parts, cuts) => {
      const framed = parts.map((part) => [
        bytesOf(`${part.length.toString(16)}\r\n`),
        part,
        bytesOf("\r\n"),
      ]);
      const bytes = Buffer.concat([...framed.flat(), bytesOf("0\r\nX-Sum: 7\r\n\r\n")]);
      const body = Buffer.concat(parts).toString("latin1");
      expect(read(bytes, cuts)).toEqual({ body, end: bytes.length, isDone: true, fault: "" });
    }),
  );
});

test.each([
  { text: "x", fault: "hexadecimal" },
  { text: "\r\n", fault: "hexadecimal" },
  { text: "1234567890123\r\n", fault: "too large" },
  { text: `1;${"x".repeat(17_000)}`, fault: "too long" },
  { text: "1;\x07", fault: "control character" },
  { text: "1\r\nok", fault: "size says" },
  { text: "0\r\nname\r\n", fault: "not a trailer" },
  { text: "0\r\nX-A: \x07", fault: "control character" },
  { text: "0\r\nContent-Length: 1\r\n", fault: "Content-Length cannot be a trailer" },
  { text: `0\r\nX-A: ${"x".repeat(40_000)}`, fault: "too long" },
])("an invalid chunked body is rejected: $fault", ({ text, fault }) => {
  const { isDone, fault: found } = read(bytesOf(text));
  expect(found).toContain(fault);
  expect(isDone).toBe(false);
});

test("a response, unlike a request, may have a Cookie trailer, but may not have a Content-Length trailer", () => {
  const cookie = bytesOf("0\r\nSet-Cookie: a=b\r\nCookie: a\r\n\r\n");
  expect(read(cookie, [], false)).toMatchObject({ isDone: true, fault: "" });
  expect(read(cookie).fault).toContain("Cookie cannot be a trailer");
  const length = bytesOf("0\r\nContent-Length: 0\r\n\r\n");
  expect(read(length, [], false).fault).toContain("Content-Length cannot be a trailer");
});
