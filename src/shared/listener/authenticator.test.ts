import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { Authenticator } from "./authenticator.ts";

beforeEach(() => void vi.useFakeTimers());
afterEach(() => void vi.useRealTimers());

/** Returns a fake token store whose tokens a test can replace. */
function tokensOf(first: Readonly<Record<string, string>>) {
  let names = first;
  let changed = (): void => undefined;
  return {
    nameOf: (token: string) => names[token],
    onChange(listener: () => void) {
      changed = listener;
    },
    replace(next: Readonly<Record<string, string>>) {
      names = next;
      changed();
    },
  };
}

test("a caller is identified by its token, or by its certificate if the port uses no tokens", () => {
  const [web, plain] = [{ certificateName: "web" }, { certificateName: undefined }];
  const strict = new Authenticator(tokensOf({ a: "ann" }));
  expect(strict.authenticate(web, "a")).toEqual({ name: "ann", token: "a" });
  for (const token of ["b", "", undefined]) expect(strict.authenticate(web, token)).toBeUndefined();
  const open = new Authenticator(undefined);
  expect(open.authenticate(web, "a")).toEqual({ name: "web" });
  expect(open.authenticate(plain, undefined)).toEqual({ name: "anonymous" });
});

test("an open stream is closed exactly once if the stream's token is removed or reassigned to another caller", () => {
  const names = { a: "ann", b: "bob", c: "cid", d: "dan" };
  const tokens = tokensOf(names);
  const authenticator = new Authenticator(tokens);
  const ended: string[] = [];
  const grants = Object.entries(names).map(([token, name]) =>
    authenticator.hold({ token, name }, () => ended.push(token)),
  );
  for (const last of grants.slice(-1)) authenticator.release(last);
  tokens.replace({ a: "ann", b: "eve" });
  tokens.replace({ a: "ann" });
  expect(ended).toEqual(["b", "c"]);
  expect(grants.map(({ isRevoked }) => isRevoked)).toEqual([false, true, true, false]);
});

test("a token with many streams is revoked at once, but its streams end gradually over a few seconds", () => {
  const tokens = tokensOf({ a: "all" });
  const authenticator = new Authenticator(tokens);
  let ended = 0;
  const grants = Array.from({ length: 20_000 }, () =>
    authenticator.hold({ token: "a", name: "all" }, () => ended++),
  );
  tokens.replace({});
  expect(grants.every(({ isRevoked }) => isRevoked)).toBe(true);
  expect(ended).toBeLessThan(1_000);
  vi.advanceTimersByTime(5_000);
  expect(ended).toBe(20_000);
});
