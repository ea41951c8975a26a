import { expect, test } from "vitest";
import { startConnectionLoop } from "../../test/support/client/connection-loop.ts";
import { streamEnd } from "../../test/support/client/fake-streams.ts";
import { seededRandom } from "../../test/support/determinism/seeded-random.ts";
import {
  BACKOFF_RESET_AFTER_MS,
  RECONNECT_JITTER_MS,
  REFUSED_RETRY_MS,
  STREAM_OPEN_TIMEOUT_MS,
} from "./connection-loop.ts";

test("an unresponsive server times out after 5 s, and the next address is tried", () => {
  const { clock, opened } = startConnectionLoop(["one:1", "two:2"]);
  clock.advance(STREAM_OPEN_TIMEOUT_MS - 1);
  expect(opened).toHaveLength(1);
  expect(opened[0]?.isClosed).toBe(false);
  clock.advance(1);
  expect(opened[0]?.isClosed).toBe(true);
  clock.advance(200);
  expect(opened).toHaveLength(2);
  expect(new Set(opened.map(({ address }) => address))).toEqual(new Set(["one:1", "two:2"]));
});

test("a connection is closed after 2.5 heartbeat intervals without any message", () => {
  const { clock, last, opened, lostCount } = startConnectionLoop();
  last().events.welcomed("r1", 10_000, []);
  clock.advance(24_999);
  last().events.alive();
  clock.advance(24_999);
  expect(lostCount()).toBe(0);
  clock.advance(1);
  expect(lostCount()).toBe(1);
  expect(opened[0]?.isClosed).toBe(true);
});

test("the reconnect delay doubles from 0.2 s to 10 s, with full jitter", () => {
  const { clock, opened, last } = startConnectionLoop();
  const waits: number[] = [];
  for (let i = 0; i < 9; i++) {
    last().events.ended(streamEnd(14));
    const count = opened.length;
    let waitedMs = 0;
    while (opened.length === count) {
      clock.advance(1);
      waitedMs++;
    }
    waits.push(waitedMs);
  }
  expect(waits).toEqual([200, 400, 800, 1_600, 3_200, 6_400, 10_000, 10_000, 10_000]);
});

test.each([
  { heldMs: BACKOFF_RESET_AFTER_MS, nextWaitMs: 200, because: "it held for 60 s" },
  { heldMs: BACKOFF_RESET_AFTER_MS - 1, nextWaitMs: 1_600, because: "it was flapping" },
])(
  "after three failures and a connection that lasted $heldMs ms, the reconnect delay is $nextWaitMs ms: $because",
  ({ heldMs, nextWaitMs }) => {
    const { clock, opened, last } = startConnectionLoop();
    for (let i = 0; i < 3; i++) {
      last().events.ended(streamEnd(14));
      clock.advance(1_600);
    }
    last().events.welcomed("r1", 100_000, []);
    clock.advance(heldMs);
    last().events.ended(streamEnd(14));
    const count = opened.length;
    clock.advance(nextWaitMs - 1);
    expect(opened).toHaveLength(count);
    clock.advance(1);
    expect(opened).toHaveLength(count + 1);
  },
);

test.each([1, 2, 8, 13, 14])("a stream that ends with status %i is reopened promptly", (code) => {
  const { clock, opened, last, log } = startConnectionLoop();
  last().events.ended(streamEnd(code));
  clock.advance(200);
  expect(opened).toHaveLength(2);
  expect(log.linesWith("error:")).toEqual([]);
});

test.each([3, 5, 7, 16])(
  "a stream rejected with status %i is logged as an error and retried indefinitely, with a long delay",
  (code) => {
    const { clock, opened, last, log } = startConnectionLoop();
    for (let attempt = 1; attempt <= 3; attempt++) {
      last().events.ended(streamEnd(code));
      clock.advance(REFUSED_RETRY_MS - 1);
      expect(opened).toHaveLength(attempt);
      for (let waitedMs = 0; opened.length === attempt && waitedMs <= 10_000; waitedMs += 100) {
        clock.advance(100);
      }
      expect(opened).toHaveLength(attempt + 1);
      expect(log.linesWith("error:")).toHaveLength(attempt);
    }
  },
);

test("an open stream that ends as UNAUTHENTICATED is reopened promptly once, in case a new token is available", () => {
  const { clock, opened, last, log } = startConnectionLoop();
  last().events.welcomed("r1", 10_000, []);
  last().events.ended(streamEnd(16));
  clock.advance(200);
  expect(opened).toHaveLength(2);
  expect(log.linesWith("error:")).toEqual([]);
  last().events.ended(streamEnd(16));
  clock.advance(REFUSED_RETRY_MS - 1);
  expect(opened).toHaveLength(2);
});

test("a server's RetryInfo sets the minimum reconnect delay", () => {
  const { clock, opened, last } = startConnectionLoop();
  last().events.ended(streamEnd(8, { retryAfterMs: 3_000 }));
  clock.advance(2_999);
  expect(opened).toHaveLength(1);
  clock.advance(201);
  expect(opened).toHaveLength(2);
});

test.each([
  { addresses: ["one:1"], latestMs: 4_000 + RECONNECT_JITTER_MS, because: "there is nowhere else" },
  { addresses: ["one:1", "two:2"], latestMs: RECONNECT_JITTER_MS, because: "another one is there" },
])(
  "a client that is told to leave and retry in 4 s reconnects within $latestMs ms: $because",
  ({ addresses, latestMs }) => {
    const { clock, opened, last } = startConnectionLoop(addresses);
    const first = last();
    first.events.welcomed("r1", 10_000, []);
    first.events.drained(4_000, "restart", []);
    expect(first.isClosed).toBe(true);
    clock.advance(latestMs - 2);
    expect(opened).toHaveLength(1);
    clock.advance(2);
    expect(opened).toHaveLength(2);
    expect(last().address === first.address).toBe(addresses.length === 1);
  },
);

test("late events of an abandoned connection are ignored", () => {
  const { clock, opened, loop } = startConnectionLoop();
  const first = opened[0];
  clock.advance(STREAM_OPEN_TIMEOUT_MS + 200);
  first?.events.welcomed("late", 10_000, []);
  first?.events.ended(streamEnd(14));
  expect(loop.isConnected).toBe(false);
  expect(opened).toHaveLength(2);
  opened[1]?.events.welcomed("r2", 10_000, []);
  expect(loop.state).toMatchObject({ isConnected: true, replicaId: "r2", problem: "" });
});

test("an unreachable server is logged once a minute, not at each connection attempt", () => {
  const { clock, log, last, opened } = startConnectionLoop();
  last().events.ended(streamEnd(14, { message: "refused" }));
  clock.advance(59_000);
  expect(opened.length).toBeGreaterThan(4);
  expect(log.linesWith("warn:")).toHaveLength(1);
  clock.advance(60_000);
  expect(log.linesWith("warn:")).toHaveLength(2);
});

test("agents choose their first replica at random", () => {
  const addresses = ["one:1", "two:2", "three:3"];
  const firsts = Array.from({ length: 40 }, (_, seed) => {
    return startConnectionLoop(addresses, seededRandom(seed)).last().address;
  });
  expect(new Set(firsts).size).toBe(3);
});

test("no connection is opened after a stop", () => {
  const { clock, opened, loop, last } = startConnectionLoop();
  last().events.welcomed("r1", 10_000, []);
  loop.stop();
  clock.advance(100_000);
  expect(opened).toHaveLength(1);
  expect(opened[0]?.isClosed).toBe(true);
});

test("a client that is redirected to a replica tries it first, even if that replica failed recently", () => {
  const told = ["one", "two", "three"].map((replicaId) => ({
    replicaId,
    address: `${replicaId}:1`,
  }));
  const { clock, last } = startConnectionLoop(["one:1", "two:1", "three:1"]);
  last().events.welcomed("one", 10_000, told);
  last().events.drained(0, "it stops", told);
  clock.advance(RECONNECT_JITTER_MS);
  expect(last().address).toBe("two:1");
  last().events.welcomed("two", 10_000, told);
  last().events.drained(0, "it has too many", told, "one");
  clock.advance(RECONNECT_JITTER_MS);
  expect(last().address).toBe("one:1");
  clock.advance(STREAM_OPEN_TIMEOUT_MS + 1_000);
  expect(last().address).toBe("three:1");
});
