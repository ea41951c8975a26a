import { spawn } from "node:child_process";
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer } from "node:http";
import { setTimeout as delay } from "node:timers/promises";
import { expect, test, vi } from "vitest";
import { systemClock } from "../../../src/io/system-clock.ts";
import { LeakCheck } from "./leak-check.ts";

test("a server that still listens is reported with its origin, and closed", async () => {
  const check = new LeakCheck();
  const server = check.enter(() => createServer().listen(0, "127.0.0.1"));
  await once(server, "listening");
  await expect(check.finish(0)).rejects.toThrow(
    /the server at .*127.0.0.1.*\n.*leak-check.test.ts/,
  );
  expect(server.listening).toBe(false);
});

test("a server that has not begun to listen yet is reported too", async () => {
  const check = new LeakCheck();
  const server = check.enter(() => createServer().listen(0, "127.0.0.1"));
  await expect(check.finish(0)).rejects.toThrow("the server at");
  expect(server.listening).toBe(false);
});

test("a process that no fixture owns is reported and killed", async () => {
  const check = new LeakCheck();
  const child = check.enter(() => spawn("sleep", ["600"]));
  const exited = once(child, "exit");
  await expect(check.finish(0)).rejects.toThrow("the process sleep 600");
  expect(await exited).toEqual([null, "SIGKILL"]);
});

test("an open UDP socket is reported and closed", async () => {
  const check = new LeakCheck();
  const closed = once(
    check.enter(() => createSocket("udp4")),
    "close",
  );
  await expect(check.finish(0)).rejects.toThrow("a UDP socket");
  await closed;
});

test("a pending timer of the product is reported", async () => {
  const check = new LeakCheck();
  check.enter(() => systemClock.after(600_000, () => undefined));
  await expect(check.finish(0)).rejects.toThrow(/a timer of 600000 ms.*\n.*system-clock.ts/);
});

test("a test's own timers and delays are stopped without a failure", async () => {
  const [check, task] = [new LeakCheck(), vi.fn()];
  check.enter(() => {
    setInterval(task, 1);
    void delay(1).then(task);
  });
  await check.finish(0);
  await delay(20);
  expect(task).not.toHaveBeenCalled();
});

test("a server that closes shortly after its test is no leak", async () => {
  const check = new LeakCheck();
  const server = check.enter(() => createServer().listen(0, "127.0.0.1"));
  await once(server, "listening");
  setTimeout(() => server.close(), 10);
  await expect(check.finish()).resolves.toBeUndefined();
});
