import { expect, test } from "vitest";
import { bearerTokenText, joinTokenText } from "../../identity/core/token-text.ts";
import { cleanToken, whyNoToken } from "./token.ts";

const PARTS = { id: "0123456789", secret: "s".repeat(32) };
const TOKEN = bearerTokenText(PARTS);

test.each([
  ` ${TOKEN}\n`,
  `Bearer ${TOKEN}`,
  `"${TOKEN}"`,
  `“${TOKEN}”`,
  `bearer '${TOKEN}'`,
  `"Authorization: Bearer ${TOKEN}"`,
  `${TOKEN.slice(0, 20)} ${TOKEN.slice(20)}`,
])("the login finds the token in %j", (typed) => {
  expect(cleanToken(typed)).toBe(TOKEN);
});

test("the login explains what no server can accept, and sends the rest", () => {
  expect(whyNoToken(TOKEN)).toBeUndefined();
  expect(whyNoToken("from+a/token-file=")).toBeUndefined();
  expect(whyNoToken(TOKEN.slice(0, -1))).toContain("cut off");
  expect(whyNoToken(`${TOKEN.slice(0, 20)}…`)).toContain("“…”");
  expect(whyNoToken(joinTokenText({ ...PARTS, pin: "p", addresses: [] }))).toContain("join token");
});
