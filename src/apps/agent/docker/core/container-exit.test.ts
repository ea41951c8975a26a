import { expect, test } from "vitest";
import type { Container } from "./container.ts";
import { type ContainerExit, findUnplannedExit, type WithdrawnProcess } from "./container-exit.ts";

const [HUP, QUIT, KILL, CONT] = [1, 3, 9, 18];
const CONTAINER = { stopSignal: CONT, imageStopSignal: QUIT } as Container;
const sent = (signal: number, atMs: number) => ({ signal, atMs });

test.for<[string, Partial<ContainerExit & WithdrawnProcess>, string]>([
  ["an exit by itself", {}, "exit"],
  ["docker kill", { signals: [sent(KILL, 99_000)] }, "exit"],
  ["an exit after a reload", { signals: [sent(HUP, 99_000)] }, "exit"],
  ["an exit after docker restart", { signals: [sent(CONT, 9_000)] }, "exit"],
  [
    "docker stop with a long timeout",
    { signals: [sent(CONT, 20_000), sent(KILL, 99_000)] },
    "none",
  ],
  ["the application's own stop signal", { signals: [sent(QUIT, 99_000)] }, "none"],
  ["a lack of memory", { outOfMemoryAtMs: 99_900 }, "memory"],
  ["a lack of memory that Docker reports late", { outOfMemoryAtMs: 100_100 }, "memory"],
  ["a lack of memory that the container has survived", { outOfMemoryAtMs: 50_000 }, "exit"],
  ["a success after the kill of a child", { outOfMemoryAtMs: 99_900, code: 0 }, "exit"],
  ["the replayed exit of an earlier process", { atMs: 9_500 }, "none"],
  ["the exit of a later process", { exitedAtMs: 99_995 }, "none"],
  ["an exit long after the container has left the mesh", { withdrawnAtMs: 20_000 }, "none"],
])("%s", ([, changes, expected]) => {
  const process = { startedAtMs: 10_000, withdrawnAtMs: 99_990, ...changes };
  const given = { code: 137, atMs: 100_000, outOfMemoryAtMs: undefined, signals: [], ...changes };
  const exit = { code: given.code, signal: "", isOutOfMemory: expected === "memory" };
  expect(findUnplannedExit(CONTAINER, process, given)).toEqual(
    expected === "none" ? undefined : exit,
  );
});
