import { expect, test } from "vitest";
import { visitorCookie } from "./visitor-key.ts";

test("a shared cache may not store a visitor cookie, and the application's headers stay", () => {
  const { response } = visitorCookie("cookie:visitor", "abc");
  expect(response?.added).toContainEqual(["cache-control", 'private="set-cookie"']);
  expect(response?.removed.size).toBe(0);
});
