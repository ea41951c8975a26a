import { spawnSync } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { listProcessesWithPs } from "../../../src/apps/cli/programs/process-tree.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { acceptsConnections } from "../../support/harness/local-server.ts";
import { hasTool } from "../../support/harness/requirements.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WEIR_BUNDLE_PATH, WeirProcess } from "../../support/programs/weir-process.ts";

const hasPython = spawnSync("python3", ["--version"]).status === 0;

/** A server script. With the argument `behind`, it spawns a detached copy of itself, as a daemon does. */
const SERVER = `
const [port, behind] = process.argv.slice(2);
if (behind) {
  require("node:child_process").spawn(process.execPath, [__filename, port], { detached: true, stdio: "ignore" }).unref();
  setTimeout(() => process.exit(), Number(behind));
} else require("node:http").createServer((_, answer) => answer.end()).listen(port, "127.0.0.1");
`;

/** Starts `weir agent -- COMMAND` without a control plane, and waits until the program listens. */
async function startAgentWithCommand(command: (server: string) => string) {
  const cwd = scratchFolder();
  writeFileSync(join(cwd, "server.cjs"), SERVER);
  const port = await freePort();
  const ports = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
  const line = command(`'${process.execPath}' server.cjs ${port}`);
  const agent = new WeirProcess(["agent", ...ports, "--", "sh", "-c", line], { cwd });
  await waitUntil("the program listens", () => acceptsConnections(port));
  return { agent, port };
}

test.each([
  { between: "a shell", command: (server: string) => `${server}; true` },
  {
    between: "two shells and a pipe",
    command: (server: string) => `sh -c "${server} | cat"; true`,
  },
  { between: "a daemon's way of starting", command: (server: string) => `${server} 600000; true` },
])(
  "stopping an agent also stops a program that was started through $between",
  async ({ command }) => {
    const { agent, port } = await startAgentWithCommand(command);
    await agent.end("SIGTERM");
    expect(await acceptsConnections(port)).toBe(false);
  },
);

test("repeated SIGINT immediately terminates the agent's whole process tree", async () => {
  const { agent, port } = await startAgentWithCommand(
    (server) => `trap "" TERM; ${server} 600000; true`,
  );
  const insisting = setInterval(() => agent.child.kill("SIGINT"), 100);
  await agent.exited;
  clearInterval(insisting);
  expect(await acceptsConnections(port)).toBe(false);
});

test("a program does not outlive an agent that was killed with SIGKILL", async () => {
  const { agent, port } = await startAgentWithCommand((server) => `${server}; true`);
  agent.child.kill("SIGKILL");
  await waitUntil("nothing listens", async () => !(await acceptsConnections(port)));
});

test("when the command exits, the agent terminates its leftover processes and exits with the same code", async () => {
  const { agent, port } = await startAgentWithCommand((server) => `${server} 3000; exit 7`);
  expect(await agent.exited).toBe(7);
  expect(await acceptsConnections(port)).toBe(false);
});

test("a program receives SIGTERM only once, even if a wrapper such as npm forwards the signal", async () => {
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

test("an agent whose configured port is taken uses a free port, unless the port was set by a flag", async () => {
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
 * A Python script that runs a command in a terminal, closes the terminal at `PROGRAM-LISTENS`, and exits with the
 * command's exit code. The agent's log must not contain that text: Node exits with 1 if it loses its terminal during
 * startup, and the agent would pass that code on.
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
  "closing the terminal stops both an agent and its program (log format: %s)",
  async (format) => {
    const port = await freePort();
    const server = `require("http").createServer().listen(${port}, "127.0.0.1", () => console.log("PROGRAM-LISTENS"))`;
    const flags = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--log-format", format];
    const weir = [
      process.execPath,
      WEIR_BUNDLE_PATH,
      "agent",
      ...flags,
      "--",
      process.execPath,
      "-e",
      server,
    ];
    const window = new RunningProcess("python3", ["-c", WINDOW, ...weir], { cwd: scratchFolder() });
    expect([await window.exited, window.stderr]).toEqual([143, ""]);
    expect(await acceptsConnections(port)).toBe(false);
  },
);

test.runIf(hasTool("ps"))("the process list can be read from ps, for systems without /proc", () => {
  const own = listProcessesWithPs().find(({ pid }) => pid === process.pid);
  expect(own).toMatchObject({ parent: process.ppid, isMarked: false });
});
