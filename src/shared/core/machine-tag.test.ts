import { expect, test } from "vitest";
import { isForeignLoopback, withMachineTag } from "./machine-tag.ts";
import type { RegistrationId } from "./names.ts";

test.each([
  ["127.0.0.1", "b2", "a1", true],
  ["::1", "b2", "a1", true],
  ["127.0.0.1", "a1", "a1", false],
  ["10.0.0.8", "b2", "a1", false],
  ["127.0.0.1", "", "a1", false],
  ["127.0.0.1", "b2", "", false],
  ["127.0.0.1", "of-a-user", "a1", false],
])(
  "a loopback address is foreign only on another machine (%s from '%s', seen on '%s': %s)",
  (value, theirs, ours, isForeign) => {
    const registrationId = withMachineTag("p1", theirs) as RegistrationId;
    expect(isForeignLoopback({ address: { kind: "ip", value }, registrationId }, ours)).toBe(
      isForeign,
    );
  },
);
