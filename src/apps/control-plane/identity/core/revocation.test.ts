import { expect, test } from "vitest";
import {
  anAuthorityReplica,
  aToken,
  BASE_AUTHORITY,
} from "../../../../../test/support/identity/authorities.ts";
import type { Authority, Holder } from "./authority.ts";
import {
  creatorChainFor,
  holdersOf,
  trimHolders,
  UNKNOWN_JOIN_FIELDS,
  withHolder,
} from "./holders.ts";
import { planRevocation, withRevocation } from "./revocation.ts";
import type { TokenOptions } from "./tokens.ts";

/** Builds a well-formed token id from one letter. */
const id = (letter: string) => letter.repeat(10);
const holder = (letter: string, key = "0") => `${id(letter)}.${key.repeat(16)}`;

const ANN = "spiffe://weir/operator/ann";

function issued(
  authority: Authority,
  letter: string,
  by: string,
  params: Partial<TokenOptions>,
  joins = 0,
) {
  const createdBy = by === holder("a") ? ANN : "other";
  const made = { createdBy, makers: creatorChainFor(authority, by), used: joins };
  const token = { ...aToken(params, id(letter)), ...made };
  const records = Array.from({ length: joins }, (_, i): Holder => {
    return { ...token, holder: holder(letter, `${i}`), machine: `${letter}${i}`, joinedAtMs: 1 };
  });
  return records.reduce(withHolder, { ...authority, tokens: [...authority.tokens, token] });
}

/**
 * Builds a state in which Ann created bearer token b (since removed), which created operator token c. Token d is
 * unrelated.
 */
function mesh(): Authority {
  let next: Authority = {
    ...BASE_AUTHORITY,
    replicas: [anAuthorityReplica("one"), anAuthorityReplica("two")],
  };
  next = issued(next, "a", holder("0"), { role: "operator", names: ["ann"] }, 1);
  next = issued(next, "b", holder("a"), { role: "operator", names: ["ci"], isBearer: true });
  next = issued(next, "c", id("b"), { role: "operator", names: ["eve"], uses: 2 }, 1);
  next = issued(next, "d", holder("0"), { uses: 500 }, 2);
  return { ...next, tokens: next.tokens.filter((token) => token.id !== id("b")) };
}

test.each([
  ["operator/ann", [id("a")], [id("c")], [holder("c")]],
  [holder("a"), [holder("a")], [id("c")], [holder("c")]],
  ["machine/d1", [holder("d", "1")], [id("d")], []],
  ["service/shop/cart", [id("d")], [], []],
  ["replica/two", ["two.k"], [], []],
])(
  "planRevocation for %s lists what would be revoked, and which related credentials would stay valid",
  (name, ...expected) => {
    const { names, tokens, holders } = planRevocation(mesh(), name, 0);
    expect([names, tokens.map((one) => one.id), holders.map((one) => one.holder)]).toEqual(
      expected,
    );
  },
);

test("a revocation with `all` also removes the related tokens and holders, and nothing else", () => {
  const left = (name: string, isAll: boolean) => {
    const after = withRevocation(mesh(), planRevocation(mesh(), name, 0), isAll, 0);
    const machines = holdersOf(trimHolders(after)).flatMap(({ machine }) => machine || []);
    return `${machines} ${after.tokens.map((one) => one.id[0])}`;
  };
  expect(left("operator/ann", false)).toBe("c0,d0,d1 c,d");
  expect(left("operator/ann", true)).toBe("d0,d1 d");
  expect(left("machine/d1", true)).toBe("a0,c0,d0 a,c");
});

test.each([
  ["operator/ann", "c,d,g"],
  [holder("a"), "c,d,g"],
  ["machine/a0", "c,d,g"],
  ["operator/eve", "d,e,f"],
  ["machine/e0", "c,d,e,f,g"],
])("revoking %s ends the tokens that it created itself, but not their holders", (name, left) => {
  let before = issued(mesh(), "e", holder("a"), { names: ["shop/web"], uses: 500 }, 1);
  before = issued(before, "f", holder("a"), { role: "reader", names: ["x"], isBearer: true });
  before = issued(before, "g", holder("c"), {});
  const plan = planRevocation(before, name, 0);
  const after = withRevocation(before, plan, false, 0);
  const letters = after.tokens.map((one) => one.id[0]).filter((one) => one !== "a");
  expect(letters.join()).toBe(left);
  expect(after.revoked.map((one) => one.name)).toEqual(plan.names);
  const later = planRevocation(after, name, 0);
  expect([later.holders, later.created]).toEqual([plan.holders, []]);
});

test("the tokens that a member created can still be revoked after the member was revoked", () => {
  const first = trimHolders(
    withRevocation(mesh(), planRevocation(mesh(), "operator/ann", 0), false, 0),
  );
  expect(planRevocation(first, "operator/ann", 0).issued).toEqual([id("c")]);
  expect(trimHolders({ ...first, revoked: [] }).holders).toHaveLength(3);
});

test("revoking a member finds the tokens that it created under an earlier release", () => {
  const old = { ...mesh(), tokens: [{ ...aToken(), createdBy: ANN }] };
  expect(planRevocation(old, holder("a"), 0).tokens).toEqual(old.tokens);
});

test("revoking a malformed or unknown name is rejected", () => {
  expect(() => planRevocation(mesh(), "ann", 0)).toThrow("operator/NAME");
  expect(() => planRevocation(mesh(), "reader/ann", 0)).toThrow("is on record");
});

test("when the CA state is too large, the oldest records of service members are dropped", () => {
  const fleet = Array.from({ length: 2_000 }, (_, i): Holder => {
    return { ...UNKNOWN_JOIN_FIELDS, holder: `f.${i}`, role: "service", names: ["shop/cart"] };
  });
  const { holders = [], unlistedCount = 0 } = trimHolders({
    ...BASE_AUTHORITY,
    holders: [...(mesh().holders ?? []), ...fleet],
  });
  expect([holders[0]?.machine, holders.at(-1)?.holder]).toEqual(["a0", "f.1999"]);
  expect([unlistedCount > 0, holders.length + unlistedCount]).toEqual([true, 2_004]);
  expect(trimHolders(BASE_AUTHORITY)).toBe(BASE_AUTHORITY);
});
