import { expect, test } from "vitest";
import { encodeProxyHeader, type ProxyHeader, readProxyHeader } from "./proxy-protocol.ts";

const SIGNATURE = "0d0a0d0a000d0a515549540a";

/** A header written by HAProxy. */
const IPV4 = `${SIGNATURE}21 11 000c c0000207 0a000001 d431 1538`;

test.each([
  {
    what: "a client over IPv4",
    hex: IPV4,
    source: { address: "192.0.2.7", port: 54_321 },
    destination: { address: "10.0.0.1", port: 5_432 },
  },
  {
    what: "a client over IPv6",
    hex: `${SIGNATURE}21 21 0024 20010db8000000000000000000000001 00000000000000000000000000000001 d431 1538`,
    source: { address: "2001:db8::1", port: 54_321 },
    destination: { address: "::1", port: 5_432 },
  },
  {
    what: "an IPv4-mapped IPv6 address",
    hex: `${SIGNATURE}21 21 0024 00000000000000000000ffffc0000207 00000000000000000000ffff0a000001 0001 0002`,
    source: { address: "192.0.2.7", port: 1 },
    destination: { address: "10.0.0.1", port: 2 },
  },
])("the addresses of $what are parsed once the PROXY header is complete", (example) => {
  const { hex, source, destination } = example;
  const bytes = bytesOf(hex);
  for (let length = 0; length < bytes.length; length++) {
    expect(readProxyHeader(bytes.subarray(0, length))).toBeUndefined();
  }
  const withMore = Buffer.concat([bytes, Buffer.from("hello")]);
  expect(readProxyHeader(withMore)).toEqual({
    end: bytes.length,
    addresses: { source, destination },
  });
});

test.each([
  { what: "a health check of the proxy", hex: `${SIGNATURE}20 00 0000` },
  { what: "a health check with addresses", hex: `${SIGNATURE}20 12 0003 aabbcc` },
  { what: "a client on a unix socket", hex: `${SIGNATURE}21 31 00d8 ${"00".repeat(216)}` },
  { what: "a client without an address", hex: `${SIGNATURE}21 00 0000` },
  { what: "further fields", hex: `${SIGNATURE}21 00 0004 04 0001 00` },
])("the PROXY header for $what yields no addresses", ({ hex }) => {
  const bytes = bytesOf(hex);
  expect(readProxyHeader(bytes)).toEqual({ end: bytes.length, addresses: undefined });
});

test.each([
  { what: "half a line", bytes: Buffer.from("PROXY TCP4 1.2.3.4\r\n"), because: "invalid" },
  { what: "a wrong family", bytes: Buffer.from("PROXY TCP4 ::1 ::1 1 2\r\n"), because: "invalid" },
  { what: "a huge port", bytes: Buffer.from("PROXY TCP6 ::1 ::1 65536 2\r\n"), because: "invalid" },
  { what: "an endless line", bytes: Buffer.from("PROXY ".padEnd(107, "1")), because: "longer" },
  { what: "no header", bytes: Buffer.from("\0\0\0\x08"), because: "does not begin" },
  { what: "another version", bytes: bytesOf(`${SIGNATURE}11 11 000c`), because: "command" },
  { what: "a datagram", bytes: bytesOf(`${SIGNATURE}21 12 000c`), because: "connection" },
  { what: "half an address", bytes: bytesOf(`${SIGNATURE}21 11 000b`), because: "too short" },
  { what: "a huge header", bytes: bytesOf(`${SIGNATURE}21 11 ffff`), because: "larger" },
])("the PROXY parser rejects $what without waiting for more bytes", ({ bytes, because }) => {
  expect(readProxyHeader(bytes)).toContain(because);
});

test.each([
  ["192.0.2.7", "10.0.0.1"],
  ["2001:db8::1", "::1"],
  ["::", "1:2:3:4:5:6:7:8"],
  ["192.0.2.7", "2001:db8::"],
  ["fe80::1:0:0:1", "10.0.0.1"],
])("a PROXY header from %s to %s can be written and read back", (from, to) => {
  const addresses = {
    source: { address: from, port: 1 },
    destination: { address: to, port: 65_535 },
  };
  expect((readProxyHeader(encodeProxyHeader(addresses)) as ProxyHeader).addresses).toEqual(
    addresses,
  );
});

test("encodeProxyHeader produces the same bytes as HAProxy", () => {
  const source = { address: "::ffff:192.0.2.7", port: 54_321 };
  const destination = { address: "10.0.0.1", port: 5_432 };
  expect(encodeProxyHeader({ source, destination })).toEqual(bytesOf(IPV4));
  expect(encodeProxyHeader(undefined)).toEqual(bytesOf(`${SIGNATURE}20 00 0000`));
});

function bytesOf(hex: string): Buffer {
  return Buffer.from(hex.replaceAll(" ", ""), "hex");
}

test.each([
  ["PROXY TCP4 192.0.2.1 10.0.0.1 4711 443", "192.0.2.1"],
  ["PROXY TCP6 2001:DB8:0::1 ::1 4711 443", "2001:db8::1"],
  ["PROXY TCP6 ::ffff:192.0.2.1 ::1 4711 443", "192.0.2.1"],
  ["PROXY TCP6 64:ff9b::192.0.2.1 ::1 4711 443", "64:ff9b::c000:201"],
  ["PROXY UNKNOWN", undefined],
  ["PROXY UNKNOWN anything", undefined],
])("the line %s yields the client address %s once it is complete", (line, address) => {
  const bytes = Buffer.from(`${line}\r\nGET /\r\n`);
  const end = line.length + 2;
  for (let length = 0; length < end; length++)
    expect(readProxyHeader(bytes.subarray(0, length))).toBeUndefined();
  const header = readProxyHeader(bytes) as ProxyHeader;
  expect([header.end, header.addresses?.source.address]).toEqual([end, address]);
});
