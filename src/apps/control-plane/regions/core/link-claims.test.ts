import { expect, test } from "vitest";
import { type Claimant, LinkClaims } from "./link-claims.ts";

const HOLDER = { incarnation: "a", replicas: ["10.0.0.1:7400"] };
const RESTORED = { incarnation: "b", replicas: ["10.0.0.2:7400"] };
const MOVED = { ...RESTORED, incarnation: "a" };

test.each<[string, Claimant, number[], number[], string, boolean]>([
  [
    "a replacement waits, however long the holder was silent",
    RESTORED,
    [0],
    [40, 54],
    "ignore",
    false,
  ],
  ["a replacement takes over", RESTORED, [0], [1, 9, 16], "take-over", false],
  ["a late report of the holder only delays it", RESTORED, [3], [1, 9, 18], "take-over", false],
  ["a break restarts its wait", RESTORED, [0], [1, 40], "ignore", false],
  ["a copy of a running holder is rejected", RESTORED, [0, 8], [1, 9], "reject", true],
  [
    "a rejected copy never takes over",
    { ...RESTORED, incarnation: "c" },
    [],
    [1, 9, 20],
    "ignore",
    true,
  ],
  ["a copied disk is reported", MOVED, [0, 8], [1, 9], "ignore", true],
  ["a holder may move", MOVED, [0], [1, 7], "holder", false],
])("%s", (_, claimant, holderSeconds, claimSeconds, expected, isContested) => {
  const [claims, link] = [new LinkClaims(), { incarnation: "a", rejectedIncarnations: ["c"] }];
  const end = Math.max(...claimSeconds);
  let verdict = "";
  for (let second = 0; second <= end; second++) {
    if (holderSeconds.includes(second))
      expect(claims.judge(link, HOLDER, second * 1_000)).toBe("holder");
    if (claimSeconds.includes(second)) verdict = claims.judge(link, claimant, second * 1_000);
  }
  expect([verdict, claims.isContested(end * 1_000)]).toEqual([expected, isContested]);
});

test("the cluster at the stored addresses keeps the link, even if its copy calls first", () => {
  const [claims, link] = [
    new LinkClaims(),
    { incarnation: "a", learnedAddresses: HOLDER.replicas },
  ];
  claims.judge(link, MOVED, 0);
  expect([HOLDER, MOVED].map((one) => claims.judge(link, one, 1_000))).toEqual([
    "holder",
    "ignore",
  ]);
});

test("a replica without a quorum delays a takeover, but gets no cluster rejected", () => {
  const [claims, link] = [new LinkClaims(), { incarnation: "a" }];
  const verdicts = [0, 10, 20, 30, 40].map((second) => {
    if (second <= 20)
      claims.judge(link, { ...HOLDER, replicas: [], addresses: [] }, second * 1_000);
    return claims.judge(link, RESTORED, second * 1_000);
  });
  expect(verdicts).toEqual(["ignore", "ignore", "ignore", "ignore", "take-over"]);
});
