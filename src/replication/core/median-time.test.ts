import { expect, test } from "vitest";
import { medianWallMs } from "./median-time.ts";

const HOUR = 3_600_000;

test.each([
  { what: "a single replica", offsets: [], off: 0 },
  { what: "clocks agree except for latency", offsets: [-3, 4], off: 0 },
  { what: "this clock is late, and two are right", offsets: [HOUR, HOUR], off: HOUR },
  { what: "this clock is ahead, and two are right", offsets: [-HOUR, -HOUR], off: -HOUR },
  { what: "one other of three is ahead", offsets: [HOUR, 0], off: 0 },
  { what: "one other of three is late", offsets: [-HOUR, 0], off: 0 },
  { what: "of two the later one: its peer's", offsets: [HOUR], off: HOUR },
  { what: "of two the later one: its own", offsets: [-HOUR], off: 0 },
  { what: "of five, two are ahead", offsets: [HOUR, HOUR, 1, -1], off: 1 },
])("the cluster's time is the median of the replicas' clocks ($what)", ({ offsets, off }) => {
  expect(medianWallMs(1_000, offsets)).toBe(1_000 + off);
});
