import { expect, test } from "vitest";
import { renewalDueAtMs } from "./renewal-time.ts";

const OPEN = {
  triedAtMs: 1_000,
  expiresAtMs: 101_000,
  failures: 0,
  isOwnRenewed: false,
  isPeerDistrusted: false,
};

test.each([
  [{}, 51_000],
  [{ failures: 3 }, 51_000],
  [{ isOwnRenewed: true }, 1_500],
  [{ isOwnRenewed: true, failures: 3 }, 5_000],
  [{ isOwnRenewed: true, failures: 2_000 }, 51_000],
  [{ isPeerDistrusted: true, failures: 9 }, 1_500],
  [{ expiresAtMs: 0 }, 1_500],
])("a connection with the state %j is due for renewal at %i ms", (change, dueAtMs) => {
  expect(renewalDueAtMs({ ...OPEN, ...change })).toBe(dueAtMs);
});
