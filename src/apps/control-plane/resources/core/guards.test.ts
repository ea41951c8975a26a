import { expect, test } from "vitest";
import { keyOfName } from "../../../../shared/core/resource.ts";
import { planRepairWrites } from "./forks.ts";
import { isAuthenticRevision, revertsSecurityChange, withNextChangeCount } from "./guards.ts";
import { ResourceHistory } from "./resource-history.ts";
import { assignRevision } from "./revision.ts";

const keyOf = (kind: string) => keyOfName({ kind, namespace: "default", name: "orders" });
const key = keyOf("Access");
const at = (revision: number, changeId: string, spec: string | undefined, of = key) =>
  assignRevision({ key: of, spec, changeId, changedAtMs: 1, changedBy: "ann" }, revision, 1);

const [later, earlier] = [at(4, "b#2", "B"), at(2, "a#1", "A")];
const COUNTED = [later, earlier];
const OF_AN_EARLIER_RELEASE = [at(2, "a", "A")];

test.each([
  ["the next change", at(5, "c#3", "C"), true, COUNTED, true],
  ["a former value", at(5, "a#1", "A"), true, COUNTED, false],
  ["a former value in its own place", at(2, "a#1", "A"), true, COUNTED.slice(0, 1), true],
  ["a value from before the upgrade", at(5, "z", "Z"), true, COUNTED, false],
  [
    "an uncounted value that is already known",
    at(5, "z", "Z"),
    true,
    [at(5, "z", "Z"), ...COUNTED],
    true,
  ],
  ["the history of an earlier release", at(3, "b", "B"), true, OF_AN_EARLIER_RELEASE, true],
  ["an unsigned deletion", at(3, "nats-3", undefined), false, OF_AN_EARLIER_RELEASE, false],
  ["an unsigned deletion of nothing", at(3, "nats-3", undefined), false, [], true],
])(
  "isAuthenticRevision correctly judges a stored revision of a security resource: %s",
  (_, revision, isSigned, known, isTaken) => {
    expect(isAuthenticRevision({ revision, isSigned, known })).toBe(isTaken);
  },
);

test("only changes to security resources are counted, and an uncounted deletion does not reset the count", () => {
  const route = keyOf("Route");
  const history = new ResourceHistory([
    ...COUNTED,
    at(5, "z", undefined),
    at(6, "r#7", "R", route),
  ]);
  expect([
    withNextChangeCount("c", key, history),
    withNextChangeCount("c", route, history),
  ]).toEqual(["c#3", "c"]);
  expect(history.securityChanges).toBe(2);
  expect(history.findByChangeId({ key, changeId: "b" })?.revision).toBe(4);
});

test("repairing the store never reverts or removes a security resource", () => {
  expect(planRepairWrites(new ResourceHistory([earlier]), new ResourceHistory([later]))).toEqual(
    [],
  );
  expect(
    planRepairWrites(new ResourceHistory([later]), new ResourceHistory([earlier])),
  ).toHaveLength(1);
  const undone = [
    revertsSecurityChange(later, earlier),
    revertsSecurityChange(later, undefined),
    revertsSecurityChange(earlier, later),
  ];
  expect(undone).toEqual([true, true, false]);
});
