import { expect, test } from "vitest";
import { waitUntil } from "./wait-until.ts";

const SHORT = { timeoutMs: 50 };

test("a check is repeated until it returns a value, also after it throws", async () => {
  const answers = [undefined, new Error("not yet"), false, 0];
  const next = () => {
    const answer = answers.shift();
    if (answer instanceof Error) throw answer;
    return answer;
  };
  expect(await waitUntil("a value", next)).toBe(0);
});

test("the deadline ends a check that hangs", async () => {
  const waiting = waitUntil("an answer", () => new Promise(() => undefined), SHORT);
  await expect(waiting).rejects.toThrow("not within 50 ms: an answer");
});

test("the last error of a check is the cause of the failure", async () => {
  const cause = new Error("refused");
  const waiting = waitUntil("a connection", () => Promise.reject(cause), SHORT);
  await expect(waiting).rejects.toMatchObject({ cause });
});

test("an assertion is repeated until it passes", async () => {
  let count = 0;
  await waitUntil(() => expect(++count).toBe(3));
  expect(count).toBe(3);
});

test("an assertion that never passes fails with its own error", async () => {
  await expect(waitUntil(() => expect(1).toBe(2), SHORT)).rejects.toThrow("expected 1 to be 2");
});
