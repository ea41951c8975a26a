import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { WaitingRequests } from "./waiting-requests.ts";

function aQueue(count: number, isBlocked = () => false) {
  const [clock, queue] = [new FakeClock(), new WaitingRequests()];
  const resumed: (number | string)[] = [];
  for (let i = 0; i < count; i++)
    queue.add(clock, 5_000, { isBlocked, resume: (failure) => void resumed.push(failure ?? i) });
  return { clock, queue, resumed };
}

test("requests sleep until a change, and then resume once each, in order and in batches", () => {
  const { clock, queue, resumed } = aQueue(600);
  clock.advance(1_000);
  queue.wake();
  expect(resumed).toEqual([]);
  clock.advance(1);
  queue.wake();
  clock.advance(1);
  expect(resumed).toHaveLength(250);
  clock.advance(100);
  expect(queue.size).toBe(0);
  clock.advance(10_000);
  expect(resumed).toEqual([...Array(600).keys()]);
});

test("a request that a change does not affect keeps its timeout", () => {
  const { clock, queue, resumed } = aQueue(1, () => true);
  queue.wake();
  clock.advance(4_999);
  expect(resumed).toEqual([]);
  clock.advance(1);
  expect(resumed).toEqual([0]);
});

test("failing the queue gives every request the reason", () => {
  const { queue, resumed } = aQueue(2);
  queue.fail("deadlock");
  expect([resumed, queue.size]).toEqual([["deadlock", "deadlock"], 0]);
});
