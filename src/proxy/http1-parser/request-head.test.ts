import { expect, test } from "vitest";
import { buildEndpointHead, withTraceparent } from "../http1/endpoint-head.ts";
import { RequestHead, readHeadText } from "./request-head.ts";

const TARGET = {
  address: { kind: "ip", value: "10.0.0.1" },
  port: 8080,
  protocol: "http1",
  key: "",
} as const;

/** @returns the head that the proxy forwards to the endpoint for a request with these lines. */
function passedOn(lines: readonly string[], strippedPrefix = ""): string[] {
  const head = RequestHead.read(`${lines.join("\r\n")}\r\n\r\n`);
  if (!(head instanceof RequestHead)) throw new Error(head.message);
  const origin = { host: head.host, address: "192.0.2.1", scheme: "http" } as const;
  const text = buildEndpointHead(head, origin, { path: "/x", strippedPrefix }, TARGET, "");
  expect(text.endsWith("\r\n\r\n")).toBe(true);
  return text.slice(0, -4).split("\r\n");
}

const FORWARDED = [
  "x-forwarded-for: 192.0.2.1",
  "x-forwarded-proto: http",
  "x-forwarded-host: a.weir",
];

test("all end-to-end request headers are forwarded unchanged and in order", () => {
  const own = [
    "X-b: 1",
    "Cookie: a=b; c",
    "X-B:2",
    "x-A:  spaces  ",
    "Zwölf: \xe4".replace("ö", "o"),
  ];
  expect(passedOn(["PURGE /x HTTP/1.1", "hOST: a.weir", ...own])).toEqual([
    "PURGE /x HTTP/1.1",
    "hOST: a.weir",
    ...own,
    ...FORWARDED,
  ]);
});

test.each([
  { lines: ["Connection: keep-alive", "Keep-Alive: timeout=5"], arrives: [] },
  { lines: ["Connection: x-a, close", "X-A: 1", "X-B: 2"], arrives: ["X-B: 2"] },
  { lines: ["X-A: 1", "Connection: X-a"], arrives: [] },
  { lines: ["Connection: content-length", "Content-Length: 2"], arrives: ["Content-Length: 2"] },
  { lines: ["Proxy-Authorization: Basic x", "Proxy-Connection: keep-alive"], arrives: [] },
  { lines: ["Transfer-Encoding: chunked"], arrives: ["Transfer-Encoding: chunked"] },
  { lines: ["Transfer-Encoding: Chunked"], arrives: ["transfer-encoding: chunked"] },
  { lines: ["Content-Length:  2", "X-A: 1"], arrives: ["X-A: 1", "content-length: 2"] },
  { lines: ["Expect: 100-continue"], arrives: ["Expect: 100-continue"] },
])("the request headers $lines are forwarded as $arrives", ({ lines, arrives }) => {
  const all = passedOn(["GET /x HTTP/1.1", "Host: a.weir", ...lines]);
  expect(all.slice(2)).toEqual([...arrives, ...FORWARDED]);
});

test.each([
  { lines: ["Connection: Upgrade", "Upgrade: websocket"], arrives: "upgrade: websocket" },
  { lines: ["Connection: upgrade", "Upgrade: h2c, websocket"], arrives: "upgrade: websocket" },
  {
    lines: ["Connection: Upgrade, HTTP2-Settings", "Upgrade: h2c", "HTTP2-Settings: A"],
    arrives: "",
  },
  { lines: ["Connection: Upgrade", "Upgrade: TLS/1.2,"], arrives: "" },
  { lines: ["Upgrade: websocket"], arrives: "" },
  { lines: ["Connection: Upgrade", "Upgrade: x", "Content-Length: 1"], arrives: "" },
])(
  "a request with the headers $lines is forwarded with the upgrade header '$arrives'",
  ({ lines, arrives }) => {
    const all = passedOn(["GET /x HTTP/1.1", "Host: a.weir", ...lines]);
    const upgradeHeaders = all.filter((line) => /^(?:upgrade|http2-settings):/i.test(line));
    expect(upgradeHeaders).toEqual(arrives === "" ? [] : [arrives]);
    expect(all.includes("connection: upgrade")).toBe(arrives !== "");
  },
);

test("X-Forwarded-* headers from earlier proxies are kept and extended", () => {
  const lines = [
    "X-Forwarded-For: 10.1.1.1",
    "X-Forwarded-For: 10.1.1.2",
    "X-Forwarded-Proto: https",
    "X-Forwarded-Host: shop.example",
    "X-Forwarded-Prefix: /outer",
  ];
  expect(passedOn(["GET /x HTTP/1.1", "Host: a.weir", ...lines], "/inner").slice(2)).toEqual([
    "x-forwarded-for: 10.1.1.1, 10.1.1.2, 192.0.2.1",
    "x-forwarded-proto: https",
    "x-forwarded-host: shop.example",
    "x-forwarded-prefix: /outer/inner",
  ]);
});

test("a request's `TE: trailers` header is forwarded", () => {
  const lines = passedOn(["GET /x HTTP/1.1", "Host: a.weir", "TE: gzip, trailers"]);
  expect(lines.slice(-2)).toEqual(["te: trailers", "connection: te"]);
});

test("a request without a host gets the endpoint's address as Host", () => {
  expect(passedOn(["GET /x HTTP/1.0"])[1]).toBe("host: 10.0.0.1:8080");
});

test("withTraceparent replaces or adds the traceparent header, and changes nothing else", () => {
  const lines = "X-Copy: traceparent: 1\r\nTraceParent: old\r\ntracestate: a=b\r\n";
  const text = `GET /x HTTP/1.1\r\n${lines}\r\n`;
  const wanted = text.replace("TraceParent: old", "traceparent: new");
  expect(withTraceparent(text, "new")).toBe(wanted);
  expect(withTraceparent("GET /x HTTP/1.1\r\nhost: a\r\n\r\n", "new")).toBe(
    "GET /x HTTP/1.1\r\ntraceparent: new\r\nhost: a\r\n\r\n",
  );
});

test("readHeadText ends at the first empty line, for every arrangement of text and line breaks", () => {
  for (let number = 0; number < 3 ** 8; number++) {
    const start = number.toString(3).replace(/./g, (digit) => "a\r\n".charAt(Number(digit)));
    const text = `${start}\r\n\r\nbody`;
    expect(readHeadText(Buffer.from(text), 1)).toBe(text.slice(1, text.indexOf("\r\n\r\n", 1) + 4));
  }
});
