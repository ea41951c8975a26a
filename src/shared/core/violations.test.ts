import { expect, test } from "vitest";
import { addViolation, invalidArgument, MAX_VIOLATIONS, type Violations } from "./violations.ts";

test("invalidArgument lists the first three violations in its message and counts the rest", () => {
  const fields = ["a", "b", "c", "d", "e"];
  const found = fields.reduce<Violations>(
    (all, field) => addViolation(all, field, "bad"),
    undefined,
  );
  const error = invalidArgument(found ?? []);
  expect(error.code).toBe("INVALID_ARGUMENT");
  expect(error.message).toBe("a: bad; b: bad; c: bad; and 2 more");
  expect(error.detail.violations?.map(({ field }) => field)).toEqual(fields);
});

test("the number of reported violations is bounded", () => {
  let found: Violations;
  for (let i = 0; i < 1000; i++) found = addViolation(found, `f${i}`, "bad");
  expect(found).toHaveLength(MAX_VIOLATIONS);
});
