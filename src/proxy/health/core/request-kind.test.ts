import { expect, test } from "vitest";
import { ANY_REQUEST, clientOf } from "./request-kind.ts";

function clientWith(cookie: string, session?: string): number {
  const header = (name: string): string => (name === "cookie" ? cookie : "");
  return clientOf({ ...ANY_REQUEST, header }, session);
}

test("a client stays the same when its session moves to another instance", () => {
  const cookies = ["user=1", "user=1; home=a", "home.shop.orders=b; home=b; user=1"];
  expect(new Set(cookies.map((one) => clientWith(one, "cookie:home"))).size).toBe(1);
});

test.each([
  ["user=1; home=a", "user=2; home=a", "cookie:home"],
  ["homepage=1", "homepage=2", "cookie:home"],
  ["home=a", "home=b", "header:home"],
  ["home=a", "home=b", undefined],
])("the cookies %s and %s belong to different clients with the session %s", (a, b, session) => {
  expect(clientWith(a, session)).not.toBe(clientWith(b, session));
});
