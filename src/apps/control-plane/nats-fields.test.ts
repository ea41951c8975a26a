import { expect, test } from "vitest";
import { z } from "zod";
import { parseSettings } from "../../shared/config/parse-settings.ts";
import { natsShape, natsViolations } from "./nats-fields.ts";

const NOTHING = { cluster: "weir" };

function pathsOf(settings: object): string[] {
  return natsViolations({ ...NOTHING, ...settings }).map(({ path }) => path.join("."));
}

test("a replica without NATS needs no NATS settings", () => {
  expect(pathsOf({})).toEqual([]);
  expect(pathsOf({ natsCa: "ca.pem", policyCopies: 3 })).toEqual(["natsCa", "policyCopies"]);
});

test("only one NATS authentication method is accepted", () => {
  const nats = ["nats://127.0.0.1:4222"];
  expect(pathsOf({ nats, natsCreds: "a.creds" })).toEqual([]);
  expect(pathsOf({ nats, natsCreds: "a.creds", natsTokenFile: "token" })).toEqual([
    "natsTokenFile",
  ]);
});

test("incomplete NATS settings are rejected, such as a user without a password", () => {
  const nats = ["nats://127.0.0.1:4222"];
  expect(pathsOf({ nats, natsUser: "weir" })).toEqual(["natsUser"]);
  expect(pathsOf({ nats, natsUser: "weir", natsPasswordFile: "p" })).toEqual([]);
  expect(pathsOf({ nats, natsKey: "key.pem" })).toEqual(["natsKey"]);
  expect(pathsOf({ nats: [] })).toEqual(["nats"]);
});

test.each([
  ["nats://weir:hunter2@one:4222,tls://hunter2@two", ["nats://***@one:4222", "tls://***@two"]],
  ["weir:hunter2@one:4222, [::1]:4222", ["nats://***@one:4222", "nats://[::1]:4222"]],
])("passwords in NATS URLs are masked: %s", (text, shown) => {
  const { sources } = parseSettings(z.object(natsShape), { flags: {}, env: { WEIR_NATS: text } });
  expect(sources[0]).toEqual({ name: "nats", value: shown, source: "WEIR_NATS" });
});

test.each(["nats://weir:hunter2,x@one", "nats://weir:hunter2", "nats://weir:hunter2/@one"])(
  "an invalid NATS URL is rejected without showing its password: %s",
  (text) => {
    const read = () => parseSettings(z.object(natsShape), { flags: { nats: text }, env: {} });
    expect(read).toThrow(/--nats: nats\[0\]: is not an address; write nats:\/\/HOST:PORT/);
    expect(read).not.toThrow(/hunter2/);
  },
);

test.each([
  ["1", 1],
  ["3", 3],
])("--policy-copies %s is parsed as a number", (policyCopies, copies) => {
  const raw = { flags: { policyCopies, nats: "nats://127.0.0.1:4222" }, env: {} };
  expect(parseSettings(z.object(natsShape), raw).settings.policyCopies).toBe(copies);
});
