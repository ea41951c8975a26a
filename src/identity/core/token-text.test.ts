import { expect, test } from "vitest";
import { bearerTokenText, joinTokenText, parseBearerToken, readJoinToken } from "./token-text.ts";

const PARTS = { id: "0123456789", secret: "s".repeat(32), pin: "p".repeat(43) };

test.each([[[]], [["cp-1.example.com:7400", "[::1]:7400"]]])(
  "a join token with the addresses %j survives formatting and parsing",
  (addresses) => {
    const token = { ...PARTS, addresses };
    expect(readJoinToken(`${joinTokenText(token)}\n`)).toEqual(token);
  },
);

test("a truncated join token is rejected, and the error does not contain its secret", () => {
  const whole = joinTokenText({ ...PARTS, addresses: ["cp:7400"] });
  for (const text of [whole.slice(0, 60), whole.slice(0, -5), bearerTokenText(PARTS)])
    expect(() => readJoinToken(text)).toThrow(/^(?!.*sss).*not a whole join token/);
});

test("parseBearerToken accepts a bearer token and rejects a join token", () => {
  expect(parseBearerToken(bearerTokenText(PARTS))).toEqual({ id: PARTS.id, secret: PARTS.secret });
  expect(parseBearerToken(joinTokenText({ ...PARTS, addresses: [] }))).toBeUndefined();
});
