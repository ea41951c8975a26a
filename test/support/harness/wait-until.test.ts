import { expect, test } from "vitest";
import { waitUntil } from "./wait-until.ts";

const SHORT = { timeoutMs: 50 };

test("waitUntil repeats a check until it returns a value, even after it throws", async () => {
  const answers = [undefined, new Error("not yet"), false, 0];
  const next = () => {
    const answer = answers.shift();
    if (answer instanceof Error) throw answer;
    return answer;
  };
  expect(await waitUntil("a value", next)).toBe(0);
});

test("waitUntil times out if the check hangs", async () => {
  const waiting = waitUntil("an answer", () => new Promise(() => undefined), SHORT);
  await expect(waiting).rejects.toThrow("not within 50 ms: an answer");
});

test("waitUntil reports the check's last error as the cause of a timeout", async () => {
  const cause = new Error("refused");
  const waiting = waitUntil("a connection", () => Promise.reject(cause), SHORT);
  await expect(waiting).rejects.toMatchObject({ cause });
});

test("waitUntil repeats an assertion until it passes", async () => {
  let count = 0;
  await waitUntil(() => expect(++count).toBe(3));
  expect(count).toBe(3);
});

test("waitUntil throws the assertion's own error if the assertion never passes", async () => {
  await expect(waitUntil(() => expect(1).toBe(2), SHORT)).rejects.toThrow("expected 1 to be 2");
});
