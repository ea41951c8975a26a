import { expect, test } from "vitest";
import { closestWord } from "./closest.ts";

const KNOWN = ["listen", "admin", "stateDir", "policy", "id"];

test.each([
  { typed: "listn", meant: "listen", because: "a letter is missing" },
  { typed: "lisetn", meant: "listen", because: "two letters are swapped" },
  { typed: "statedir", meant: "stateDir", because: "case does not matter" },
  { typed: "polices", meant: "policy", because: "two letters differ" },
  { typed: "timeout", meant: undefined, because: "no setting is close" },
  { typed: "xy", meant: undefined, because: "replacing every letter of id is no typing error" },
])("the mistyped word $typed gets the suggestion $meant, because $because", ({ typed, meant }) => {
  expect(closestWord(typed, KNOWN)).toBe(meant);
});
