import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { listedProcesses } from "../../../src/apps/cli/programs/process-tree.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { hasTool } from "../../support/harness/requirements.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { MAIN, WeirProcess } from "../../support/programs/weir-process.ts";

const hasPython = spawnSync("python3", ["--version"]).status === 0;

/** Listens, and starts with `behind` the same program once more, as a daemon does. */
const SERVER = `
const [port, behind] = process.argv.slice(2);
if (behind) {
  require("node:child_process").spawn(process.execPath, [__filename, port], { detached: true, stdio: "ignore" }).unref();
  setTimeout(() => process.exit(), Number(behind));
} else require("node:http").createServer((_, answer) => answer.end()).listen(port, "127.0.0.1");
`;

function isListening(port: number): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1");
    socket.on("connect", () => resolve(true)).on("error", () => resolve(false));
    socket.on("connect", () => socket.destroy());
  });
}

/** `weir agent -- COMMAND` without a control plane, once its program listens. */
async function started(command: (server: string) => string) {
  const cwd = scratchFolder();
  writeFileSync(join(cwd, "server.cjs"), SERVER);
  const port = await freePort();
  const ports = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
  const line = command(`'${process.execPath}' server.cjs ${port}`);
  const agent = new WeirProcess(["agent", ...ports, "--", "sh", "-c", line], { cwd });
  await waitUntil("the program listens", () => isListening(port));
  return { agent, port };
}

test.each([
  { between: "a shell", command: (server: string) => `${server}; true` },
  {
    between: "two shells and a pipe",
    command: (server: string) => `sh -c "${server} | cat"; true`,
  },
  { between: "a daemon's way of starting", command: (server: string) => `${server} 600000; true` },
])("a program behind $between ends with its agent", async ({ command }) => {
  const { agent, port } = await started(command);
  await agent.end("SIGTERM");
  expect(await isListening(port)).toBe(false);
});

test("whatever stands between, all of it ends at once when somebody insists [full]", async () => {
  const { agent, port } = await started((server) => `trap "" TERM; ${server} 600000; true`);
  const insisting = setInterval(() => agent.child.kill("SIGINT"), 100);
  await agent.exited;
  clearInterval(insisting);
  expect(await isListening(port)).toBe(false);
});

test("a program does not outlive an agent that was killed outright [full]", async () => {
  const { agent, port } = await started((server) => `${server}; true`);
  agent.child.kill("SIGKILL");
  await waitUntil("nothing listens", async () => !(await isListening(port)));
});

test("what a command leaves behind ends with it, and its exit code is the agent's [full]", async () => {
  const { agent, port } = await started((server) => `${server} 3000; exit 7`);
  expect(await agent.exited).toBe(7);
  expect(await isListening(port)).toBe(false);
});

test("a program hears one signal, also where npm and others pass it on [full]", async () => {
  const program = `
    process.on("SIGTERM", () => { console.log("asked"); setTimeout(() => process.exit(), 500); });
    setInterval(() => undefined, 1000); console.log("up");`;
  const passesOn = `
    const child = require("node:child_process").spawn(process.execPath, ["-e", ${JSON.stringify(program)}], { stdio: "inherit" });
    process.on("SIGTERM", () => child.kill("SIGTERM"));
    child.on("exit", () => process.exit());`;
  const ports = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
  const command = ["--", process.execPath, "-e", passesOn];
  const agent = new WeirProcess(["agent", ...ports, ...command], { cwd: scratchFolder() });
  await agent.line(/^up$/m);
  await agent.end("SIGTERM");
  expect(agent.stdout.match(/^asked$/gm)).toEqual(["asked"]);
});

test("a second agent takes free ports and says so, unless somebody chose its ports [full]", async () => {
  const env = { WEIR_LISTEN: `127.0.0.1:${await freePort()}`, WEIR_ADMIN: "127.0.0.1:0" };
  const start = (...args: string[]) => {
    const agent = new WeirProcess(["agent", ...args], { cwd: scratchFolder(), env });
    return agent;
  };
  const command = ["--", process.execPath, "-p", "process.env.http_proxy"];
  await start().line(/requests to services/);
  const second = start(...command);
  expect(await second.exited).toBe(0);
  const [, address = ""] = await second.line(/requests to services +(\S+) +\(another program uses/);
  expect(second.stdout, "only the command writes to standard output").toBe(`${address}\n`);
  const chosen = start("--listen", env.WEIR_LISTEN, ...command);
  expect(await chosen.exited).toBe(2);
  expect(chosen.stderr).toContain("another process holds it");
});

/**
 * Starts its arguments at a terminal, closes the terminal once the program listens, and exits with their exit code. The marker must
 * not occur in the agent's log: Node exits with 1 if it loses its terminal while it starts, and the agent would pass that code on.
 */
const WINDOW = `
import os, pty, sys
pid, terminal = pty.fork()
if pid == 0: os.execv(sys.argv[1], sys.argv[1:])
said = b""
while b"PROGRAM-LISTENS" not in said: said += os.read(terminal, 4096)
os.close(terminal)
sys.exit(os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1]))`;

test.skipIf(!hasPython).each(["text", "json", "ecs"])(
  "closing the terminal ends an agent with a %s log, and its program [full]",
  async (format) => {
    const port = await freePort();
    const server = `require("http").createServer().listen(${port}, "127.0.0.1", () => console.log("PROGRAM-LISTENS"))`;
    const flags = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--log-format", format];
    const weir = [process.execPath, MAIN, "agent", ...flags, "--", process.execPath, "-e", server];
    const window = new RunningProcess("python3", ["-c", WINDOW, ...weir], { cwd: scratchFolder() });
    expect([await window.exited, window.stderr]).toEqual([143, ""]);
    expect(await isListening(port)).toBe(false);
  },
);

test.runIf(hasTool("ps"))(
  "where there is no /proc, processes are those that ps lists [full]",
  () => {
    const own = listedProcesses().find(({ pid }) => pid === process.pid);
    expect(own).toMatchObject({ parent: process.ppid, isMarked: false });
  },
);
