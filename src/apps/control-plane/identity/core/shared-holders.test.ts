import { expect, test } from "vitest";
import { CopiedHolderDetector } from "./shared-holders.ts";

test.each([
  ["one host", "aaaa", []],
  ["a move", "aabb", []],
  ["two hosts in turn", "abab", ["h"]],
  ["a copy that was stopped", "abaaaaaaaaaa", []],
])(
  "an identity is reported as copied only while two hosts use it alternately: %s",
  (_, hosts, shared) => {
    const holders = new CopiedHolderDetector();
    for (const [i, host] of [...hosts].entries()) holders.seen("h", host, i * 12_000);
    expect(holders.list(hosts.length * 12_000)).toEqual(shared);
  },
);
