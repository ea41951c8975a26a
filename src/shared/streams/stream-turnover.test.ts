import { expect, test } from "vitest";
import { FakeClock } from "../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../test/support/determinism/seeded-random.ts";
import type { Random } from "../core/random.ts";
import {
  REBALANCE_WINDOW_MS,
  STREAM_AGE_MS,
  STREAM_MOVE_TIMEOUT_MS,
  StreamTurnover,
} from "./stream-turnover.ts";

class TestStream {
  drainedAtMs: number | undefined;
  endedAtMs: number | undefined;
  readonly #clock: FakeClock;

  constructor(clock: FakeClock) {
    this.#clock = clock;
  }

  drain(): void {
    this.drainedAtMs = this.#clock.nowMs();
  }

  end(): void {
    this.endedAtMs = this.#clock.nowMs();
  }
}

function turning(count: number, random: Random = seededRandom(1), hasElsewhere = () => true) {
  const clock = new FakeClock();
  const turnover = new StreamTurnover({ clock, random, hasElsewhere });
  const streams = Array.from({ length: count }, () => new TestStream(clock));
  for (const stream of streams) turnover.opened(stream, "watch");
  return { clock, turnover, streams };
}

const asked = (streams: readonly TestStream[]) =>
  streams.filter(({ drainedAtMs }) => drainedAtMs !== undefined);

/** Advances the clock in steps short enough for every sweep to run. */
function advance(clock: FakeClock, ms: number): void {
  for (let passedMs = 0; passedMs < ms; passedMs += 1_000) clock.advance(1_000);
}

test("StreamTurnover asks old streams to move to another replica, at different times", () => {
  const { clock, streams } = turning(200);
  advance(clock, STREAM_AGE_MS / 2 - 1_000);
  expect(asked(streams)).toEqual([]);
  advance(clock, STREAM_AGE_MS / 2);
  const half = asked(streams).length;
  expect(half).toBeGreaterThan(70);
  expect(half).toBeLessThan(130);
  advance(clock, STREAM_AGE_MS / 2 + 2_000);
  expect(asked(streams)).toHaveLength(200);
});

test("a stream that ignores the request to move is ended by the replica", () => {
  const { clock, turnover, streams } = turning(2, () => 0);
  advance(clock, STREAM_AGE_MS / 2);
  const [stays, leaves] = streams;
  if (stays === undefined || leaves === undefined) throw new Error("two streams were opened");
  expect(asked(streams)).toHaveLength(2);
  turnover.closed(leaves);
  advance(clock, STREAM_MOVE_TIMEOUT_MS);
  expect(stays.endedAtMs).toBe(STREAM_AGE_MS / 2 + STREAM_MOVE_TIMEOUT_MS);
  expect(leaves.endedAtMs).toBeUndefined();
});

test("streams are asked to move only if another replica exists", () => {
  let hasElsewhere = false;
  const { clock, turnover, streams } = turning(
    1,
    () => 0,
    () => hasElsewhere,
  );
  advance(clock, STREAM_AGE_MS);
  turnover.move("watch", ["other"]);
  advance(clock, REBALANCE_WINDOW_MS);
  expect(asked(streams)).toEqual([]);
  hasElsewhere = true;
  advance(clock, STREAM_AGE_MS);
  expect(asked(streams)).toHaveLength(1);
});

test("a rebalance asks only the requested number of streams to move, within 10 s", () => {
  const { clock, turnover, streams } = turning(1_000);
  advance(clock, 5_000);
  expect(turnover.move("watch", Array(300).fill("other")).asked).toBe(300);
  advance(clock, REBALANCE_WINDOW_MS + 1_000);
  expect(asked(streams)).toHaveLength(300);
});

test("a stream is asked to move only once", () => {
  const { clock, turnover } = turning(10);
  const moves = Array(10).fill("other");
  advance(clock, 5_000);
  expect(turnover.move("watch", moves).asked).toBe(10);
  advance(clock, REBALANCE_WINDOW_MS);
  expect(turnover.move("watch", moves).asked).toBe(0);
});

test("a stopped StreamTurnover asks no stream to move", () => {
  const { clock, turnover, streams } = turning(10);
  turnover.stop();
  advance(clock, 2 * STREAM_AGE_MS);
  expect(asked(streams)).toEqual([]);
});

test("a partitioned replica sends a client away even if no other replica is known, but waits longer if the client keeps returning", () => {
  const { clock, turnover } = turning(0, seededRandom(1), () => false);
  turnover.setCutOff(true);
  const staysMs = Array.from({ length: 10 }, () => {
    const [stream, openedAtMs] = [new TestStream(clock), clock.nowMs()];
    turnover.opened(stream, "xds", "client");
    while (stream.drainedAtMs === undefined) clock.advance(1_000);
    turnover.closed(stream);
    return stream.drainedAtMs - openedAtMs;
  });
  expect(Math.max(...staysMs.slice(0, 3))).toBeLessThanOrEqual(REBALANCE_WINDOW_MS);
  expect(staysMs.at(-1)).toBeGreaterThanOrEqual(150_000);
  expect(staysMs.at(-1)).toBeLessThanOrEqual(300_000);
});

test("a replica asks no client to move to another replica if a network partition ends before the requests to move are due", () => {
  const { clock, turnover, streams } = turning(20);
  turnover.setCutOff(true);
  turnover.setCutOff(false);
  advance(clock, 60_000);
  expect(asked(streams)).toEqual([]);
});

test("a stream that is exempt from rebalancing is asked to move only during a partition", () => {
  const { clock, turnover } = turning(0);
  const stream = Object.assign(new TestStream(clock), { isPinned: true });
  turnover.opened(stream, "watch");
  advance(clock, 2 * STREAM_AGE_MS);
  turnover.move("watch", ["other"]);
  advance(clock, 2 * REBALANCE_WINDOW_MS);
  expect(asked([stream])).toEqual([]);
  turnover.setCutOff(true);
  advance(clock, 2 * REBALANCE_WINDOW_MS);
  expect(asked([stream])).toEqual([stream]);
});
