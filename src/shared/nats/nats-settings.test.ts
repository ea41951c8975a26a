import { expect, test } from "vitest";
import { parseNatsServers } from "./nats-settings.ts";

test.each([
  ["nats://bus", { url: "nats://bus:4222", host: "bus", port: 4222, isTls: false }],
  ["bus:1234", { url: "nats://bus:1234", host: "bus", port: 1234, isTls: false }],
  ["tls://[::1]:7", { url: "tls://[::1]:7", host: "::1", port: 7, isTls: true }],
  ["nats://me:a%2Fb@bus", { url: "nats://bus:4222", user: "me", password: "a/b" }],
  ["nats://t0ken@bus/", { url: "nats://bus:4222", token: "t0ken", user: undefined }],
])("the NATS server URL %s is parsed", (text, server) => {
  expect(parseNatsServers({ servers: [text] })).toEqual([expect.objectContaining(server)]);
});

test.each([
  ["http://bus", /"http:\/\/bus" begins with http:\/\/: only nats:\/\/ and tls:\/\/ are supported/],
  ["ws://me:secret@bus", /the URL of a NATS server begins with ws:\/\//],
  ["nats://", /is not an address: write nats:\/\/HOST:PORT/],
  ["nats://bus:99999", /is not an address/],
  ["", /is not an address/],
  ["nats://bus/path", /has more than a port at its end/],
  ["nats://me:%zz@bus", /contains a stray % before the @/],
])("the NATS server URL %j is rejected without revealing its secrets", (text, message) => {
  expect(() => parseNatsServers({ servers: [text] })).toThrow(message);
  expect(() => parseNatsServers({ servers: [text] })).not.toThrow(/secret|%zz@/);
});

test.each([
  [{ servers: [] }, /no NATS server is named/],
  [{ servers: ["bus"], user: "me" }, /belong together/],
  [{ servers: ["bus"], passwordFile: "p" }, /belong together/],
  [{ servers: ["bus"], credsFile: "c", tokenFile: "t" }, /credsFile and tokenFile are given/],
  [{ servers: ["nats://me:x@bus"], nkeyFile: "n" }, /contains a user and nkeyFile is given/],
])("contradictory NATS settings are rejected: %j", (settings, message) => {
  expect(() => parseNatsServers(settings)).toThrow(message);
});
