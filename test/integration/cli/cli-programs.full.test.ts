import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { beforeEach, expect, onTestFinished, test } from "vitest";
import { devConfigFrom } from "../../../src/apps/dev/config.ts";
import { runDev } from "../../../src/apps/dev/main.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { terminalEnvironment } from "../../support/programs/npm.ts";
import { WEIR_BUNDLE_PATH, WeirProcess } from "../../support/programs/weir-process.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { startServer } from "../../support/proxy/proxy.ts";

/** Tests `weir dev` and `weir agent` as processes, from registration to request. */
let directory: string;
let applicationPort: number;

beforeEach(async () => {
  directory = scratchFolder();
  applicationPort = (await startServer((_, response) => response.end("hello\n"))).port;
});

function start(...args: string[]): WeirProcess {
  return new WeirProcess(args, { cwd: directory });
}

const PORTS = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
const SERVER_PORTS = ["--server-listen", "127.0.0.1:0", "--server-admin", "127.0.0.1:0"];

async function startDev(): Promise<{
  dev: WeirProcess;
  api: string;
  agent: string;
  admin: string;
}> {
  const dev = start("dev", ...PORTS, ...SERVER_PORTS);
  const [, api = ""] = await dev.line(/control plane +(\S+) \(gRPC\)/);
  const [, agent = "", admin = ""] = await dev.line(
    /agent +http:\/\/(\S+) \(requests\), http:\/\/(\S+) \(/,
  );
  return { dev, api, agent, admin };
}

test("weir dev routes a request to a newly registered service, and exits cleanly", async () => {
  const { dev, api, agent, admin } = await startDev();
  const target = `127.0.0.1:${applicationPort}`;
  // The lease is long enough for a busy machine, where each of these commands takes seconds to start.
  const lease = ["--once", "--lease", "300s", "--server", api];
  const registered = start("register", "hello", target, ...lease);
  expect(await registered.exited).toBe(0);
  const port = Number(agent.split(":")[1]);
  expect(await sendRequestTo({ port }, { headers: { host: "hello.weir" } })).toMatchObject({
    status: 200,
    body: "hello\n",
  });

  const health = start("health", "--agent", admin);
  expect(await health.exited).toBe(0);
  const other = start("register", "hello", target, "--id", "other", ...lease);
  expect(await other.exited).toBe(0);
  const drained = start("drain", "hello", target, "--server", api);
  expect([await drained.exited, drained.stdout]).toEqual([0, expect.stringContaining("SAFE")]);
  expect(await dev.end("SIGTERM")).toBe(0);
});

test("weir agent -- COMMAND passes WEIR_AGENT to the command, and exits with its exit code", async () => {
  const script = "console.log('agent=' + process.env.WEIR_AGENT); process.exit(5)";
  const agent = start("agent", ...PORTS, "--", process.execPath, "-e", script);
  const [, address = ""] = await agent.line(/requests to services +(\S+)/);
  expect(await agent.exited).toBe(5);
  expect(agent.stdout).toContain(`agent=${address}`);
});

test("an agent forwards a signal to its command, and keeps serving until the command exits", async () => {
  const script = `
    process.on("SIGTERM", () => fetch(process.env.WEIR_AGENT).then((answer) => {
      console.log("last answer " + answer.status);
      process.exit(0);
    }));
    setInterval(() => undefined, 1000);
    console.log("command is up");`;
  const agent = start("agent", ...PORTS, "--", process.execPath, "-e", script);
  await agent.line(/command is up/);
  expect(await agent.end("SIGTERM")).toBe(0);
  expect(agent.stdout).toContain("last answer 404");
});

test("an agent fails with an error that names a command that cannot be started", async () => {
  const agent = start("agent", ...PORTS, "--", join(directory, "no-such-program"));
  expect(await agent.exited).toBe(1);
  expect(agent.stderr).toContain("no-such-program");
});

test.each([
  { text: "lisen: 127.0.0.1:0", says: "did you mean listen?" },
  { text: "listen: [", says: "agent.yaml" },
])("an agent with invalid settings exits with 64 and prints: $says", async ({ text, says }) => {
  await writeFile(join(directory, "agent.yaml"), text);
  const agent = start("agent", "--config", "agent.yaml");
  expect(await agent.exited).toBe(64);
  expect(agent.stderr.toLowerCase()).toContain(says);
});

test("an agent's error names a missing settings file", async () => {
  const agent = start("agent", "--config", "nowhere.yaml");
  expect(await agent.exited).toBe(64);
  expect(agent.stderr).toContain("nowhere.yaml");
});

test("repeated signals immediately terminate an agent and a command that ignored the first signal", async () => {
  // This command ignores SIGTERM, so a single signal does not stop it.
  const script =
    'process.on("SIGTERM", () => console.log("no")); setInterval(() => undefined, 1000); console.log("command is up")';
  const agent = start("agent", ...PORTS, "--", process.execPath, "-e", script);
  await agent.line(/command is up/);
  // Repeats the signal, as an impatient user would.
  const insisting = setInterval(() => agent.child.kill("SIGTERM"), 100);
  expect(await agent.exited).toBe(143);
  clearInterval(insisting);
  expect(agent.stdout).toContain("no");
});

test("a program started by npx exits when the intermediate shell is terminated", async () => {
  // Mimics npx. The trailing `exit` prevents any shell from replacing itself with the program.
  const line = `"${process.execPath}" "$0" server --listen 127.0.0.1:0 --admin 127.0.0.1:0; exit`;
  const shell = new RunningProcess("sh", ["-c", line, WEIR_BUNDLE_PATH], {
    cwd: directory,
    env: terminalEnvironment({ npm_lifecycle_event: "npx" }),
  });
  await shell.line(/gRPC API/);
  // Resolves only when no process holds the shell's output open.
  expect(await shell.end("SIGTERM")).toBe("SIGTERM");
});

test("weir dev names the reason why its agent cannot connect to a secured control plane", async () => {
  expect(await start("init", "--state-dir", ".weir/server").exited).toBe(0);
  const dev = start("dev", ...PORTS, ...SERVER_PORTS);
  expect(await dev.exited).not.toBe(0);
  expect([dev.stdout, dev.stderr]).toEqual(["", expect.stringContaining("Run `weir server")]);

  const stateDir = join(directory, ".weir");
  const [listen, admin, serverListen, serverAdmin] = new Array(4).fill("127.0.0.1:0");
  const flags = { stateDir, listen, admin, serverListen, serverAdmin };
  const file = { path: "weir.yaml", text: "controlPlaneTls: { ca: system }" };
  await expect(runDev(devConfigFrom({ flags, env: {}, file }), "test")).rejects.toThrow(
    /cannot connect to its secured control plane at 127\.0\.0\.1:\d+: .*certificate/,
  );
});

test("a crash of an agent's application is logged, and is an event with its signal", async () => {
  const { dev, api } = await startDev();
  const [, admin] = await dev.line(/\(gRPC\), (\S+)/);
  const program = "console.log('pid', process.pid); setInterval(() => {}, 1000)";
  const instance = ["--service", "hello", "--port", `${applicationPort}`, "--control-plane", api];
  const agent = start("agent", ...PORTS, ...instance, "--", process.execPath, "-e", program);
  const [, pid] = await agent.line(/^pid (\d+)$/m);
  const expectEvent = (event: object) =>
    waitUntil(async () =>
      expect(await (await fetch(`${admin}/events?count=1`)).json()).toMatchObject([event]),
    );
  await expectEvent({ kind: "joined" });
  await waitUntil(() => expect(agent.stderr).toMatch(/watch.*connected to the control plane/));
  process.kill(Number(pid), "SIGKILL");
  const reason = "the application was ended by SIGKILL";
  await expectEvent({ kind: "crashed", reason });
  expect([await agent.exited, agent.stderr]).toEqual([137, expect.stringContaining(reason)]);
});

test("the agent of weir dev uses free ports if its default ports are taken", async () => {
  const flags = { stateDir: directory, serverListen: "127.0.0.1:0", serverAdmin: "127.0.0.1:0" };
  const config = devConfigFrom({ flags, env: {} });
  // The application's port stands in for the default ports, which the machine's own agent may use.
  const taken = `127.0.0.1:${applicationPort}`;
  const agent = { ...config.agent, listen: taken, admin: taken };
  const dev = await runDev({ ...config, agent }, "test");
  onTestFinished(() => dev.stop());
  expect(dev.agent.movedPorts).toEqual({ listen: taken, admin: taken });
});
