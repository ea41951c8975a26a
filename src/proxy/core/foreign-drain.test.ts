import { expect, test } from "vitest";
import { type DrainSituation, ForeignDrain } from "./foreign-drain.ts";

const REPLACED = { isLast: false, canBeSafe: true };
const LAST = { isLast: true, canBeSafe: false };
const LAST_WITH_FAILOVER = { isLast: true, canBeSafe: true };

function aDrain(situation: DrainSituation, connections = 1): ForeignDrain {
  const drain = new ForeignDrain();
  drain.connections = connections;
  drain.observe(situation, 0);
  return drain;
}

function serves(drain: ForeignDrain, nowMs: number): boolean {
  const isAdmitted = drain.admit(nowMs);
  if (isAdmitted) drain.ended();
  return isAdmitted;
}

test.each([REPLACED, LAST_WITH_FAILOVER])(
  "without an export or connections, a drain does not wait: %o",
  (situation) => {
    const drain = aDrain(situation, 0);
    expect(drain.inFlight(0)).toBe(0);
    drain.connections = 1;
    expect(serves(drain, 1)).toBe(false);
    expect(drain.inFlight(1)).toBe(0);
  },
);

test("requests are admitted for 2 s, and count until they end", () => {
  const drain = aDrain(REPLACED);
  expect(drain.inFlight(0)).toBe(1);
  drain.observe(REPLACED, 1_000);
  expect([1_998, 1_999, 2_000].map((ms) => drain.admit(ms))).toEqual([true, true, false]);
  expect(drain.inFlight(60_000)).toBe(2);
  drain.ended();
  drain.ended();
  expect(drain.inFlight(60_000)).toBe(0);
});

test("a drain that may have been safe admits requests again only when it is undone", () => {
  const drain = aDrain(REPLACED, 0);
  drain.observe(LAST, 1);
  expect(serves(drain, 2)).toBe(false);
  drain.observe(undefined, 3);
  expect(serves(drain, 4)).toBe(true);
});

test("a last instance holds the drain while requests arrive, even between connections", () => {
  const drain = aDrain(LAST_WITH_FAILOVER);
  for (let ms = 0; ms <= 9_000; ms += 1_500) {
    expect([drain.inFlight(ms), serves(drain, ms)]).toEqual([1, true]);
    drain.connections = 0;
  }
  expect([drain.inFlight(11_000), serves(drain, 11_000)]).toEqual([0, false]);
});

test("a last instance that cannot be safe serves until 2 s after its replacement appears", () => {
  const drain = aDrain(LAST, 0);
  expect([drain.inFlight(0), serves(drain, 60_000), drain.inFlight(60_000)]).toEqual([0, true, 1]);
  drain.observe(REPLACED, 61_000);
  expect([61_500, 62_999, 63_000].map((ms) => serves(drain, ms))).toEqual([true, true, false]);
  expect(drain.inFlight(63_000)).toBe(0);
});

test("an exported instance admits a caller that connects before it has heard of the drain", () => {
  const drain = aDrain({ ...REPLACED, isExported: true }, 0);
  expect([drain.inFlight(0), serves(drain, 200)]).toEqual([1, true]);
  expect([drain.inFlight(2_000), serves(drain, 2_000)]).toEqual([0, false]);
});
