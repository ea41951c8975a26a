import * as fc from "fast-check";
import { expect, test } from "vitest";
import {
  ClusterSubjects,
  hashToSubjectToken,
  isSubject,
  isSubjectPattern,
  matchesSubject,
} from "./subjects.ts";

test("a cluster's NATS subjects follow the layout weir.CLUSTER.v1.SHARD.KIND.ORIGIN", () => {
  const subjects = new ClusterSubjects("prod-eu");
  expect(subjects.of("delta", "a@1")).toMatch(/^weir\.prod-eu\.v1\.0\.delta\.[0-9a-v]{13}$/);
  expect(subjects.all("hb")).toBe("weir.prod-eu.v1.0.hb.*");
  expect(matchesSubject(subjects.everything, subjects.of("pull", "x"))).toBe(true);
  expect(matchesSubject(subjects.everything, `${subjects.inboxPrefix}.abc.def`)).toBe(true);
  expect(matchesSubject(subjects.all("delta"), subjects.of("hb", "x"))).toBe(false);
});

test("any replica identifier is hashed to a valid token for a NATS subject", async () => {
  const texts = fc.oneof(fc.string(), fc.constantFrom("", "a.b", "*", ">", "a b", "a\r\nPUB x 0"));
  await fc.assert(fc.property(texts, (origin) => isSubject(hashToSubjectToken(origin))));
  expect(hashToSubjectToken("a@1")).not.toBe(hashToSubjectToken("a@2"));
  expect(hashToSubjectToken("a@1")).toBe(hashToSubjectToken("a@1"));
});

test.each(["", "a.b", "Prod", "*", ">", "a b", "-a", "a".repeat(64)])(
  "%j is not a valid cluster name",
  (cluster) => {
    expect(() => new ClusterSubjects(cluster)).toThrow(/cannot name a cluster: use/);
  },
);

test.each(["", ".", "a.", ".a", "a..b", "a b", "a*", "*", "a.>", "a\r\n", "ä", "a".repeat(513)])(
  "%j is not a valid NATS subject",
  (subject) => {
    expect(isSubject(subject)).toBe(false);
  },
);

test.each(["", "a.", ">", "a.>.b", "a*", "a b.*", "a\n.*"])(
  "%j is not a valid NATS subject pattern",
  (pattern) => {
    expect(isSubjectPattern(pattern)).toBe(false);
  },
);

test.each([
  ["a.b", "a.b", true],
  ["a.*", "a.b", true],
  ["a.*", "a.b.c", false],
  ["a.*", "a", false],
  ["*.b", "a.b", true],
  ["a.>", "a", false],
  ["a.>", "a.b", true],
  ["a.>", "a.b.c", true],
  ["a.b.c", "a.b", false],
])("whether the NATS pattern %s matches the subject %s: %s", (pattern, subject, isMatch) => {
  expect(isSubjectPattern(pattern)).toBe(true);
  expect(matchesSubject(pattern, subject)).toBe(isMatch);
});
