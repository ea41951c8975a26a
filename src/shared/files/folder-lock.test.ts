import { spawnSync } from "node:child_process";
import { chmodSync, existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { IS_LINUX } from "../../../test/support/harness/requirements.ts";
import { RunningProcess } from "../../../test/support/harness/running-process.ts";
import { scratchFolder } from "../../../test/support/harness/scratch-folder.ts";
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { lockFolder } from "./folder-lock.ts";

test("a folder can be locked only once at a time", () => {
  const folder = scratchFolder();
  const release = lockFolder(folder);
  expect(() => lockFolder(folder)).toThrow(
    `${folder} is in use by process ${process.pid}; stop it`,
  );
  release();
  expect(readdirSync(folder)).toEqual([]);
  lockFolder(folder)();
});

test("a folder that another live process has locked cannot be locked", () => {
  const folder = scratchFolder();
  writeHolder(folder, { pid: process.ppid, started: "", token: "other" });
  expect(() => lockFolder(folder)).toThrow(`in use by process ${process.ppid}`);
  expect(readdirSync(folder)).toEqual(["lock"]);
});

test("a stale lock is taken over even if a hidden process of another user has reused its pid", () => {
  const folder = scratchFolder();
  writeHolder(folder, { pid: deadPid(), started: "1", token: "other" });
  const kill = vi.spyOn(process, "kill").mockImplementation(() => {
    throw Object.assign(new Error("not permitted"), { code: "EPERM" });
  });
  onTestFinished(() => kill.mockRestore());
  lockFolder(folder)();
  expect(readdirSync(folder)).toEqual([]);
  const otherUser = { pid: deadPid(), started: "1", token: "other", uid: 4_711 };
  writeHolder(folder, otherUser);
  expect(() => lockFolder(folder)).toThrow("is in use");
});

test.each<{ what: string; content: () => string }>([
  { what: "a dead process", content: () => holder({ pid: deadPid() }) },
  { what: "a dead process whose pid was reused", content: () => holder({ started: "1" }) },
  { what: "the same pid in an earlier container", content: () => holder({ pid: process.pid }) },
  { what: "a process that crashed while it wrote the lock", content: () => '{"pid":' },
  { what: "no process, as it is empty", content: () => "" },
])("the lock of $what is taken over", ({ content }) => {
  const folder = scratchFolder();
  writeFileSync(join(folder, "lock"), content());
  const release = lockFolder(folder);
  expect(JSON.parse(readFileSync(join(folder, "lock"), "utf8"))).toMatchObject({
    pid: process.pid,
  });
  expect(readdirSync(folder)).toEqual(["lock"]);
  release();
  expect(existsSync(join(folder, "lock"))).toBe(false);
});

test.skipIf(!IS_LINUX)(
  "the lock of a process that has ended but is not reaped is taken over",
  async () => {
    const parent = new RunningProcess("bash", ["-c", "sleep 600 & echo $!; exec sleep 600"]);
    onTestFinished(async () => void (await parent.end()));
    const pid = Number((await parent.line(/\d+\n/))[0]);
    const stat = (of = pid): string[] => readFileSync(`/proc/${of}/stat`, "utf8").split(" ");
    await waitUntil("the parent no longer reaps", () => stat(parent.child.pid)[1] === "(sleep)");
    const folder = scratchFolder();
    writeHolder(folder, { pid, started: stat()[21] ?? "", token: "other" });
    expect.soft(() => lockFolder(folder)).toThrow("is in use");
    process.kill(pid, "SIGKILL");
    await waitUntil("the holder is a zombie", () => stat()[2] === "Z");
    lockFolder(folder)();
  },
);

test("releasing a lost lock does not delete the new holder's lock", () => {
  const folder = scratchFolder();
  const release = lockFolder(folder);
  writeHolder(folder, { pid: process.ppid, started: "", token: "next" });
  release();
  expect(existsSync(join(folder, "lock"))).toBe(true);
});

interface Holder {
  pid: number;
  started: string;
  token: string;
}

function holder(change: Partial<Holder>): string {
  return JSON.stringify({ pid: process.ppid, started: "", token: "other", ...change });
}

function writeHolder(folder: string, content: Holder): void {
  writeFileSync(join(folder, "lock"), JSON.stringify(content));
}

function deadPid(): number {
  return spawnSync(process.execPath, ["--version"]).pid;
}

test("releasing a lock succeeds although the folder has become unwritable", () => {
  const folder = scratchFolder();
  const program = `
    import { chmodSync, mkdirSync } from "node:fs";
    import { lockFolder } from "${new URL("folder-lock.ts", import.meta.url)}";
    if (process.getuid() === 0) process.setuid(65534);
    mkdirSync("state");
    const release = lockFolder("state");
    chmodSync("state", 0o555);
    release();`;
  chmodSync(folder, 0o777);
  const { status, stderr } = spawnSync(process.execPath, ["--input-type=module", "-e", program], {
    cwd: folder,
  });
  chmodSync(join(folder, "state"), 0o755);
  expect([status, String(stderr)]).toEqual([0, ""]);
  expect(readdirSync(join(folder, "state"))).toEqual(["lock"]);
});
