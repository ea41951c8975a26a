import { expect, test } from "vitest";
import { heapLimit } from "./heap-limit.ts";

const MIB = 2 ** 20;

test.each([
  ["", 4_288, 0, 4_096, 0],
  ["--max-old-space-size=128", 320, 2 ** 44, 128, 0],
  ["--max-old-space-size=128 --max_old_space_size=256", 448, 1_024, 256, 0],
  ["--max-old-space-size-percentage=25", 304, 1_024, 256, 0],
  ["--max-semi-space-size=128", 4_480, 0, 4_096, 0],
  ["", 259, 256, 176, 256],
  ["--max-old-space-size=4096", 4_144, 1_024, 944, 1_024],
])(
  "with the flags '%s', %i MiB reserved and a container of %i MiB, the heap is full at %i MiB",
  (nodeFlags, reserved, container, limit, containerLimit) => {
    const sizes = { reservedBytes: reserved * MIB, containerBytes: container * MIB };
    expect(
      heapLimit({ ...sizes, nodeFlags, machineBytes: 16_384 * MIB, otherBytes: 80 * MIB }),
    ).toEqual({
      heapLimitBytes: limit * MIB,
      containerLimitBytes: containerLimit * MIB,
    });
  },
);
