import { expect, test } from "vitest";
import { addressesOverlap, joinHostPort, parseHostPort, splitHostPort } from "./host-port.ts";

test.each([
  ["127.0.0.1:0", "127.0.0.1", 0],
  ["[::1]:65535", "::1", 65_535],
  ["[fe80::1%eth0]:80", "fe80::1%eth0", 80],
  ["shop_db_1.example.:5432", "shop_db_1.example.", 5_432],
])("the address %s is split into host and port, and joined back unchanged", (text, host, port) => {
  expect(parseHostPort(text)).toEqual({ host, port });
  expect(splitHostPort(text)).toEqual({ host, port });
  expect(joinHostPort(host, port)).toBe(text);
});

test.each([
  "",
  "host",
  ":80",
  "host:",
  "host:65536",
  "::1:80",
  "[host]:80",
  "[1.2.3.4]:80",
  "a b:80",
  "-a:80",
  "http://a:80",
  "a:80\n",
])("%j is not an address", (text) => expect(parseHostPort(text)).toBeUndefined());

test("splitHostPort accepts a Host header without a port, and an IPv6 peer address without brackets", () => {
  expect(splitHostPort("[::1]", 80)).toEqual({ host: "::1", port: 80 });
  expect(splitHostPort("::ffff:10.0.0.1:4711")).toEqual({ host: "::ffff:10.0.0.1", port: 4_711 });
});

test.each([
  ["127.0.0.1:80", "127.0.0.1:80", true],
  ["127.0.0.1:80", "0.0.0.0:80", true],
  ["[::]:80", "10.0.0.1:80", true],
  ["127.0.0.1:80", "127.0.0.2:80", false],
  ["0.0.0.0:80", "0.0.0.0:81", false],
])("addressesOverlap(%s, %s) is %s", (one, other, expected) => {
  expect(addressesOverlap(one, other)).toBe(expected);
});
