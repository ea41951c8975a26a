import { expect, test } from "vitest";
import { MAX_HEAD_BYTES } from "../http1-parser/request-head.ts";
import { type DetectedProtocol, detectClientProtocol } from "./detect-protocol.ts";

const TLS_HELLO = "\x16\x03\x01\x02\x00\x01\x00";
const POSTGRES_STARTUP = "\x00\x00\x00\x08\x04\xd2\x16\x2f";

test.each<[string, DetectedProtocol]>([
  ["GET / HTTP/1.1\r\nHost: a\r\n", "http"],
  ["M-SEARCH /x?y=1 HTTP/1.0\n", "http"],
  ["PRI * HTTP/2.0\r\n", "http"],
  [`GET /${"x".repeat(MAX_HEAD_BYTES)}`, "http"],
  [TLS_HELLO, "other"],
  [POSTGRES_STARTUP, "other"],
  ["PING\r\n", "other"],
  ["*1\r\n$4\r\nPING\r\n", "other"],
  ["EHLO example.com\r\n", "other"],
  ["GET /\r\n", "other"],
  ["GET / HTTP/1.1 x", "other"],
  [" GET / HTTP/1.1\r\n", "other"],
  ["SSH-2.0-OpenSSH_9.2\r\n", "other"],
])("the first bytes %j are classified as %s", (bytes, words) => {
  expect(detectClientProtocol(Buffer.from(bytes, "latin1"))).toBe(words);
});

test.each(["GET /orders/7?x HTTP/1.1\r", "PRI * HTTP/2.0\r"])(
  "the protocol of %j is undecided until the line is complete",
  (line) => {
    for (let length = 1; length <= line.length; length++) {
      expect(detectClientProtocol(Buffer.from(line.slice(0, length)))).toBe("unclear");
    }
    expect(detectClientProtocol(Buffer.from(`${line}\n`))).toBe("http");
  },
);
