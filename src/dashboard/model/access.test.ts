import { expect, test } from "vitest";
import { accessNotes, describeAllowedRequests, describeCallers } from "./access.ts";

test.each([
  [{ callers: ["web", "shop/*"] }, "web, shop/*: any request"],
  [
    { callers: ["*"], methods: ["GET", "HEAD"], paths: ["/orders/*"] },
    "any caller with an identity: GET, HEAD /orders/*",
  ],
  [{ anonymous: true, paths: ["/"] }, "callers without an identity (except in strict mode): /"],
])("the access rule %j reads '%s'", (rule, text) => {
  expect(`${describeCallers(rule)}: ${describeAllowedRequests(rule)}`).toBe(text);
});

test("a long list of callers is abbreviated", () => {
  const callers = Array.from({ length: 1_000 }, (_, i) => `c${i}`);
  expect(describeCallers({ callers })).toMatch(/^c0, .* c19 and 980 more$/);
});

test.each([
  [{}, []],
  [{ allow: [] }, [/every request is refused/]],
  [{ allow: [], audit: true, mode: "strict" as const }, [/not refused/, /mode is strict/]],
  [
    {
      allow: [{}],
      bypassCount: 2,
      bypasses: [{ instanceId: "o-1", reason: "it is open", isPending: false }],
    },
    [/no rule is refused/, /still get in at 2 instances/, /^o-1: it is open/],
  ],
  [{ firewalledCount: 1 }, [/cannot verify the firewall/]],
  [{ namespaceAllow: [{ callers: ["shop/*"] }] }, [/isolated.*shop\/\*/]],
  [{ isUnreadable: true as const }, [/cannot read/]],
])("the notes about the access %j say what applies", (access, notes) => {
  expect(accessNotes({ bypasses: [], bypassCount: 0, firewalledCount: 0, ...access })).toEqual(
    notes.map((note) => expect.stringMatching(note)),
  );
});
