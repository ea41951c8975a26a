import { once } from "node:events";
import { existsSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { Fixture } from "./fixture.ts";
import { IS_LINUX } from "./requirements.ts";
import { RunningProcess } from "./running-process.ts";
import { scratchFolder } from "./scratch-folder.ts";
import { waitUntil } from "./wait-until.ts";

test("a fixture runs its clean-ups in reverse order, while its processes and folders still exist", async () => {
  const fixture = new Fixture();
  const [folder, sleeping] = fixture.enter(
    () => [scratchFolder(), new RunningProcess("sleep", ["600"], {})] as const,
  );
  const seen: unknown[] = [];
  fixture.defer(() => seen.push([existsSync(folder), sleeping.child.killed]));
  fixture.defer(() => seen.push("last"));
  await fixture.close();
  expect(seen).toEqual(["last", [true, false]]);
  expect([existsSync(folder), sleeping.child.signalCode]).toEqual([false, "SIGKILL"]);
});

test("a fixture reports a failed clean-up, and still stops its processes", async () => {
  const fixture = new Fixture();
  const child = fixture.spawn("sleep", ["600"], { graceMs: 60_000 });
  fixture.defer(() => Promise.reject(new Error("broken")));
  await expect(fixture.close()).rejects.toThrow("broken");
  expect(child.signalCode).toBe("SIGTERM");
});

test("a fixture reports a clean-up that hangs, and still stops its processes", async () => {
  const fixture = new Fixture();
  const child = fixture.spawn("sleep", ["600"], {});
  fixture.defer(() => new Promise(() => undefined));
  await expect(fixture.close(10)).rejects.toThrow("a clean-up ends");
  expect(child.signalCode).toBe("SIGKILL");
});

test.each(["SIGINT", "SIGTERM", "SIGHUP"] as const)(
  "a test process that receives %s stops the detached processes that its tests started",
  async (signal) => {
    const program = `
    import { Fixture } from "${new URL("fixture.ts", import.meta.url)}";
    // The child inherits standard output, so the pipe closes only when both processes have ended.
    Fixture.current.spawn("sleep", ["600"], { detached: true, stdio: "inherit" });
    console.log("started");`;
    const running = new RunningProcess(process.execPath, ["--input-type=module", "-e", program]);
    await running.line(/started/);
    expect(await running.end(signal)).toBe(signal);
  },
);

test.runIf(IS_LINUX)("closing a fixture kills a daemon whose parent has exited", async () => {
  const fixture = new Fixture();
  const parent = fixture.spawn("sh", ["-c", "sleep 600 >/dev/null 2>&1 & echo $!"], {});
  const [[output]] = await Promise.all([
    once(parent.stdout ?? parent, "data"),
    once(parent, "exit"),
  ]);
  // Check the command line, which is empty for a zombie. Without an init process, a zombie may never be reaped.
  const path = `/proc/${Number(String(output))}/cmdline`;
  const command = () => (existsSync(path) ? readFileSync(path, "utf8") : "");
  await waitUntil(() => expect(command()).toMatch(/^sleep/));
  await fixture.close();
  await waitUntil(() => expect(command()).toBe(""));
});

test("a closed fixture cannot start a process", async () => {
  const fixture = new Fixture();
  await fixture.close();
  expect(() => fixture.spawn("sleep", ["600"], {})).toThrow("its test has ended");
});
