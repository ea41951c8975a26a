import { expect, test } from "vitest";
import { CleanupStack, startWithCleanup } from "./cleanup-stack.ts";

test("cleanup steps run once and in reverse order, even if one of them fails", async () => {
  const [stack, closed] = [new CleanupStack(), [] as string[]];
  await stack.open(
    () => "first",
    (name) => closed.push(name),
  );
  stack.defer(() => Promise.reject(new Error("stuck")));
  stack.defer(() => closed.push("last"));
  await expect(stack.close()).rejects.toThrow("stuck");
  await expect(stack.close()).rejects.toThrow("stuck");
  expect(closed).toEqual(["last", "first"]);
});

test("a failed start reports its own cause, even if a cleanup fails", async () => {
  const started = startWithCleanup(undefined, async (cleanup) => {
    cleanup.defer(() => Promise.reject(new Error("stuck")));
    throw new Error("port in use");
  });
  await expect(started).rejects.toThrow("port in use");
});

test("an interrupted startup closes what it has opened, without waiting for a slow step", async () => {
  const [stop, closed] = [new AbortController(), [] as string[]];
  const started = startWithCleanup(stop.signal, async (cleanup) => {
    cleanup.defer(() => closed.push("port"));
    await cleanup.waitFor(new Promise(() => undefined));
  });
  stop.abort(new Error("SIGTERM"));
  await expect(started).rejects.toThrow("SIGTERM");
  expect(closed).toEqual(["port"]);
});
