import { expect, test } from "vitest";
import { claimAsHeaderValue, hasRequiredClaim, whyTokenInvalid } from "./token-claims.ts";

const RULE = { issuer: "a", audiences: ["shop", "admin"] };
const GOOD = { iss: "a", aud: "shop", exp: 1_000 };

test.each([
  [{}, ""],
  [{ aud: ["other", "admin"] }, ""],
  [{ exp: 71, nbf: 130 }, ""],
  [{ iss: "a/" }, "is from another issuer"],
  [{ aud: "shopping" }, "is for another audience"],
  [{ aud: undefined }, "is for another audience"],
  [{ aud: undefined, client_id: "shop", token_use: "access" }, ""],
  [{ aud: undefined, client_id: "shop" }, "is for another audience"],
  [{ aud: "other", client_id: "shop", token_use: "access" }, "is for another audience"],
  [{ exp: undefined }, "has no expiry"],
  [{ exp: "1000" }, "has no expiry"],
  [{ exp: 70 }, "has expired"],
  [{ nbf: 131 }, "is not valid yet"],
  [{ nbf: "0" }, "is not valid yet"],
])("whyTokenInvalid validates the claims %o, allowing 30 s of clock skew", (claims, why) => {
  expect(whyTokenInvalid({ ...GOOD, ...claims }, RULE, 100_000, 30_000)).toBe(why);
});

test.each([
  ["sub", { sub: "ann lee@example.com" }, "ann lee@example.com"],
  ["sub", { sub: " a\r\nx-admin: 1 " }, "%20a%0D%0Ax-admin: 1%20"],
  ["sub", { sub: "zoë 100%\ud800" }, "zo%C3%AB 100%25%EF%BF%BD"],
  ["groups", { groups: ["a,admin", 7] }, "a%2Cadmin,7"],
  ["realm.roles", { realm: { roles: ["a"] } }, "a"],
  ["https://a.example/id", { "https://a.example/id": true }, "true"],
  ["a.b.c.d", { a: { b: {}, "b.c": { d: 1 } } }, "1"],
  ["constructor.name", {}, ""],
])("the JWT claim %s in %o is encoded as a safe header value", (name, claims, text) => {
  expect(claimAsHeaderValue(claims, name)).toBe(text);
});

test.each([
  ["scope", "read write", { allOf: ["write", "read"] }, true],
  ["scope", "read", { allOf: ["write", "read"] }, false],
  ["scope", "read:all", "read", false],
  ["group", "former admin", "admin", false],
  ["roles", ["a", "b"], { anyOf: ["b", "c"] }, true],
  ["roles", [["a"]], "a", false],
  ["verified", true, "true", true],
  ["verified", undefined, "undefined", false],
])(
  "hasRequiredClaim for the claim %s with the value %j and the requirement %j returns %s",
  (name, value, required, isMet) => {
    expect(hasRequiredClaim({ [name]: value }, name, required)).toBe(isMet);
  },
);
