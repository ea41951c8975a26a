import { expect, test } from "vitest";
import { visitorCookie } from "./visitor-key.ts";

test("a response that sets the visitor cookie forbids shared caches to store the cookie", () => {
  const { response } = visitorCookie("cookie:visitor", "abc");
  expect(response?.added).toContainEqual(["cache-control", 'private="set-cookie"']);
  expect(response?.removed.size).toBe(0);
});
