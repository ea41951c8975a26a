import { expect, test } from "vitest";
import { type RequestTraits, ResponseHead } from "./response-head.ts";

const GET = { isHead: false, isOld: false, asksForReport: false };

function read(lines: readonly string[], request: Partial<RequestTraits> = {}): ResponseHead {
  return new ResponseHead(`${lines.join("\r\n")}\r\n\r\n`, { ...GET, ...request });
}

test("all end-to-end response headers are forwarded unchanged", () => {
  const lines = [
    "HTTP/1.0 299 So \xe4 lala",
    "X-b: 1",
    "Connection: x-a",
    "X-A: 1",
    "Set-Cookie: a",
  ];
  const { lines: passedOn } = read([...lines, "X-Weir-Reason: UH", "set-cookie: b"]);
  expect(passedOn).toBe(
    "HTTP/1.1 299 So \xe4 lala\r\nX-b: 1\r\nSet-Cookie: a\r\nset-cookie: b\r\n",
  );
});

test.each([
  { lines: ["Content-Length: 5"], kind: "length", keeps: true },
  { lines: ["Content-Length: 0"], kind: "none", keeps: true },
  { lines: ["Transfer-Encoding: chunked"], kind: "chunked", keeps: true },
  { lines: ["Content-Length: 5", "Connection: close"], kind: "length", keeps: false },
  { lines: [], kind: "until-close", keeps: false },
  { status: 204, lines: [], kind: "none", keeps: true },
  { status: 304, lines: ["Content-Length: 5"], kind: "none", keeps: true },
  {
    lines: ["Content-Length: 5"],
    request: { isHead: true, isOld: false },
    kind: "none",
    keeps: true,
  },
])(
  "a response with status $status and headers $lines has the body kind $kind",
  ({ status = 200, lines, request, kind, keeps }) => {
    const head = read([`HTTP/1.1 ${status} OK`, ...lines], request);
    expect(head).toMatchObject({ fault: "", keepsConnection: keeps });
    expect(head.bodyKind).toBe(kind);
  },
);

test.each([
  { lines: ["HTTP/1.1 200 OK", "Content-Length: 2", "Content-Length: 2"], text: "more than one" },
  { lines: ["HTTP/1.1 200 OK", "Content-Length: two"], text: "whole number" },
  { lines: ["HTTP/1.1 200 OK", "Content-Length: 5", "Transfer-Encoding: chunked"], text: "both" },
  { lines: ["HTTP/1.1 200 OK", "Transfer-Encoding: gzip, chunked"], text: "gzip" },
  { lines: ["HTTP/1.0 200 OK", "Transfer-Encoding: chunked"], text: "chunked" },
  { lines: ["HTTP/1.1 2e2 OK"], text: "status" },
  { lines: ["HTTP/1.1 2000 OK"], text: "status" },
  { lines: ["HTTP/2 200"], text: "not HTTP/1.1" },
  { lines: ["HTTP/1.1 200 \x07"], text: "control character" },
  { lines: ["HTTP/1.1 200 OK", "no header"], text: "space in a header's name" },
])("a response head with the lines $lines is rejected with the reason $text", ({ lines, text }) => {
  expect(read(lines).fault).toContain(text);
});

test("a response without a reason phrase is valid", () => {
  expect(read(["HTTP/1.1 200", "Content-Length: 0"]).fault).toBe("");
});

test("the response parser reads the timeout from an endpoint's Keep-Alive header", () => {
  const lines = ["HTTP/1.1 200 OK", "Content-Length: 0", "Keep-Alive: timeout=7, max=100"];
  expect(read(lines).keepAliveSeconds).toBe(7);
});
