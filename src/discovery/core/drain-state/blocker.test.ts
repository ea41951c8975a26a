import { expect, test } from "vitest";
import { toPendingAgent } from "./blocker.ts";

test("a drain knows how long a new replica may hold back an agent, so that a default deadline outlasts it", () => {
  expect(toPendingAgent({ id: "a", cause: "agent-ahead-of-replica" }).remainingMs).toBe(30_000);
});

test("a drain does not know when an agent will acknowledge it, so a default deadline applies", () => {
  const blocker = { id: "a", cause: "update-not-acknowledged", acked: 1, needed: 2 } as const;
  expect(toPendingAgent(blocker).remainingMs).toBeUndefined();
});
