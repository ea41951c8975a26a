import { expect, test } from "vitest";
import { type OwnNatsPhase, type PhaseInputs, phaseOf } from "./phases.ts";

const MEMBER: PhaseInputs = {
  isExcluded: false,
  isFounder: false,
  hasMoved: true,
  memberCount: 3,
  isSeeded: false,
  isFrozen: false,
  hasClusterStore: false,
  isAddressVerified: true,
  ownsMember: true,
};
const FOUNDER = { isFounder: true, hasMoved: false, isSeeded: true };

test.each<[Partial<PhaseInputs>, OwnNatsPhase]>([
  [{ ...FOUNDER, isSeeded: false }, "seeding"],
  [{ ...FOUNDER, memberCount: 2 }, "standalone"],
  [{ ...FOUNDER, memberCount: 1, isAddressVerified: false, ownsMember: false }, "standalone"],
  [FOUNDER, "preparing"],
  [{ ...FOUNDER, memberCount: 2, hasClusterStore: true }, "preparing"],
  [{ ...FOUNDER, memberCount: 2, isFrozen: true }, "copying"],
  [{ ...FOUNDER, isFrozen: true, hasMoved: true }, "clustered"],
  [{ ...FOUNDER, isExcluded: true }, "excluded"],
  [{ hasMoved: false }, "joining"],
  [{}, "clustered"],
  [{ ownsMember: false }, "replacing"],
  [{ ownsMember: false, isAddressVerified: false }, "awaiting-address"],
  [{ isExcluded: true }, "excluded"],
])("the NATS supervisor maps the facts %j to the phase %s", (change, phase) => {
  expect(phaseOf({ ...MEMBER, ...change })).toBe(phase);
});
