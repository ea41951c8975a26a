import { expect, test } from "vitest";
import { regionStateOf } from "./region-state.ts";

const OPEN = { isConnected: true, problem: "" };

test.each([
  ["only the other region dials", { heardMs: 1_000 }, undefined, "connected"],
  ["imports arrive, but revocations do not", { heardMs: 11_000 }, OPEN, "silent"],
  [
    "revocations arrive, but imports do not",
    { heardMs: 0 },
    { ...OPEN, isConnected: false },
    "silent",
  ],
  ["the replica has just started", { knownMs: 0 }, undefined, "connecting"],
  ["the replica has never had contact", {}, undefined, "silent"],
  ["a root was compromised", { trust: "compromised", heardMs: 0 }, OPEN, "distrusted"],
] as const)("a region's state when %s", (_, facts, stream, state) => {
  expect(regionStateOf({ trust: "joined", knownMs: 60_000, ...facts }, stream).state).toBe(state);
});
