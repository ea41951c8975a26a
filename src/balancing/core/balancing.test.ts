import { expect, test } from "vitest";
import {
  isValidBalancing,
  MAX_BALANCING_CHARACTERS,
  parseBalancing,
  policyNameIn,
} from "./balancing.ts";

test.each([
  ["adaptive", { policy: "adaptive" }],
  ["source_hash?hashOn=path", { policy: "source_hash", hashOn: "path" }],
  ["source_hash?hashOn=header:X-User", { policy: "source_hash", hashOn: "header:X-User" }],
  ["source_hash?maxLoad=1.25", { policy: "source_hash", maxLoad: 1.25 }],
  [
    "adaptive?session=cookie:cart&sessionDrain=10m",
    { policy: "adaptive", session: "cookie:cart", sessionDrainMs: 600_000 },
  ],
  [
    "random?session=cookie:a&sessionDrain=1m30s",
    { policy: "random", session: "cookie:a", sessionDrainMs: 90_000 },
  ],
  [
    "random?sessionDrain=30s&session=header:x-home",
    { policy: "random", session: "header:x-home", sessionDrainMs: 30_000 },
  ],
])("parseBalancing parses %s", (text, balancing) => {
  expect(parseBalancing(text)).toEqual(balancing);
  expect(policyNameIn(text)).toBe(balancing.policy);
});

test.each([
  ["", "", "is missing its policy; use one of adaptive"],
  ["fastest", "", '"fastest" is unknown; use one of adaptive'],
  ["?session=cookie:a", "", "is missing"],
  ["adaptive?", "", '"" is no parameter; use hashOn'],
  ["adaptive?sesion=cookie:a", "", '"sesion=cookie:a" is no parameter'],
  ["adaptive?toString=1", "", "is no parameter"],
  ["adaptive?session", "", '"session" is no parameter'],
  ["adaptive?session=cart", "session", '"cart" is not cookie:NAME or header:NAME'],
  ["adaptive?session=cookie:a b", "session", "is not cookie:NAME"],
  [`adaptive?session=cookie:${"a".repeat(65)}`, "session", "is not cookie:NAME"],
  ["adaptive?session=cookie:a&sessionDrain=10", "sessionDrain", "write 30s, 10m or 1h"],
  ["adaptive?session=cookie:a&sessionDrain=25h", "sessionDrain", "is not a time up to 24h"],
  ["adaptive?sessionDrain=10s", "sessionDrain", "needs session"],
  ["adaptive?hashOn=ip", "hashOn", "has no meaning for adaptive; use source_hash"],
  ["random?maxLoad=2", "maxLoad", "has no meaning for random"],
  ["source_hash?maxLoad=1", "maxLoad", '"1" is not a number above 1, such as 1.25'],
  ["source_hash?maxLoad=NaN", "maxLoad", "is not a number above 1"],
  ["source_hash?hashOn=user", "hashOn", "is not ip, path, header:NAME or cookie:NAME"],
])("parseBalancing rejects %j", (text, parameter, description) => {
  const fault = { parameter, description: expect.stringContaining(description) };
  expect(parseBalancing(text)).toEqual(fault);
  expect(isValidBalancing(text)).toBe(false);
});

test("the longest valid balancing string fits within MAX_BALANCING_CHARACTERS", () => {
  const name = "a".repeat(64);
  const text = `source_hash?hashOn=header:${name}&session=cookie:${name}&sessionDrain=86400s`;
  expect(isValidBalancing(text)).toBe(true);
  expect(text.length).toBeLessThanOrEqual(MAX_BALANCING_CHARACTERS);
});
