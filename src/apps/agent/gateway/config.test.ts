import { expect, test } from "vitest";
import { gatewayConfigFrom, gatewaySettings } from "./config.ts";

const PORTS = { route: "edge", http: "127.0.0.1:80", https: "127.0.0.1:443" };

const read = (flags: object) => gatewayConfigFrom({ flags: { ...PORTS, ...flags }, env: {} });

test.each([
  ["letsencrypt", "https://acme-v02.api.letsencrypt.org/directory"],
  ["https://ca.example.com/acme", "https://ca.example.com/acme"],
  ["http://[::1]:14000/dir", "http://[::1]:14000/dir"],
])("with --acme %s, a gateway needs no certificate file", (acme, directory) => {
  expect(gatewaySettings(read({ acme })).acme?.directory).toBe(directory);
});

test.each([
  [{ acme: "true" }, /is no ACME directory; write letsencrypt/],
  [{ acme: "http://ca.example.com/acme" }, /begins with https:/],
  [{ acme: "letsencrypt", http: undefined }, /challenge; add --http/],
  [{ acme: "letsencrypt", https: undefined }, /add --https/],
  [{ acme: "letsencrypt", acmeEmail: "ops" }, /not an e-mail address/],
  [{ https: undefined, acmeEmail: "ops@example.com" }, /only with --acme/],
  [{ https: undefined, acmeCa: "ca.pem" }, /only with --acme/],
  [{ https: undefined, proxyProtocol: "true" }, /is not a network/],
])("the gateway settings %j are rejected", (flags, why) => {
  expect(() => read(flags)).toThrow(why);
});

test("a gateway's default request timeout allows long polls, and can be overridden", () => {
  const timeoutWith = (fileText: string): number =>
    gatewayConfigFrom({ flags: { ...PORTS, https: undefined }, env: {}, fileText }).timeouts
      .request;
  expect(["{}", "timeouts: { idle: 1h }", "timeouts: { request: 15s }"].map(timeoutWith)).toEqual([
    120_000, 120_000, 15_000,
  ]);
});

test("a gateway's closeTimeout defaults to 20 s and is configurable", () => {
  expect(read({ https: undefined }).closeTimeout).toBe(20_000);
  expect(read({ https: undefined, closeTimeout: "2m" }).closeTimeout).toBe(120_000);
});

test("--relay needs no Route and no public port, but a public port still needs its Route", () => {
  const relay = { relay: "127.0.0.1:15443", route: undefined, https: undefined };
  expect(gatewaySettings(read({ ...relay, http: undefined })).ports).toEqual([]);
  expect(() => read(relay)).toThrow("--route NAME");
  expect(() => read({ ...relay, http: undefined, workers: "2" })).toThrow("one process");
});
