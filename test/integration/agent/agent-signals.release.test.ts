import { spawnSync } from "node:child_process";
import { describe, expect, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  exitCodeOfSignal,
  FREE_PORT_FLAGS,
  hasPython,
  receivedSignals,
  signalTestCases,
  startAgentUnderLoad,
} from "../../support/programs/signalled-agent.ts";
import { WEIR_BUNDLE_PATH, WeirProcess } from "../../support/programs/weir-process.ts";

describe.skipIf(!hasPython)("an agent that runs a program", () => {
  test.each(
    signalTestCases([
      ["SIGTERM"],
      ["SIGINT"],
      ["SIGQUIT"],
      ["SIGUSR1", "--stop-signals", "SIGUSR1"],
    ]),
  )(
    "on $signal, an agent drains its instance before forwarding the signal (the program $reaction)",
    async ({ signal, flags, reaction }) => {
      const timeout = reaction === "ignores" ? ["--stop-timeout", "200ms"] : [];
      const { agent, states, answer } = await startAgentUnderLoad(
        [...flags, ...timeout],
        [signal, reaction, "true"],
      );
      agent.child.kill(signal);
      await waitUntil(async () => expect(await states()).toEqual(["draining"]));
      expect(receivedSignals(agent)).toEqual([]);
      expect(await answer()).toBe(200);
      const exitCode = {
        handles: 3,
        ignores: exitCodeOfSignal("SIGKILL"),
        dies: exitCodeOfSignal(signal),
      }[reaction];
      expect(await agent.exited).toBe(exitCode);
      expect(receivedSignals(agent)).toEqual(reaction === "handles" ? [`got ${signal}`] : []);
      expect(agent.stderr.includes(`200ms of ${signal}, so it is killed`)).toBe(
        reaction === "ignores",
      );
      expect(await states()).toEqual([]);
    },
  );
});

test.each(["server", "agent"])("weir %s opens no debugger on SIGUSR1", async (program) => {
  const env = {
    NODE_OPTIONS: "--inspect-port=0",
    WEIR_CONTROL_PLANE: `127.0.0.1:${await freePort()}`,
  };
  const weir = new WeirProcess([program, ...FREE_PORT_FLAGS], { cwd: scratchFolder(), env });
  await weir.line(/Try next/);
  weir.child.kill("SIGUSR1");
  weir.child.kill("SIGHUP");
  await weir.line(/SIGHUP: reloaded/);
  weir.child.kill("SIGQUIT");
  expect(await weir.exited).toBe(0);
  expect(weir.stderr).not.toContain("Debugger");
});

test("an agent that is stopped before it is ready does not start its command", async () => {
  const env = { WEIR_SUBSCRIBE: "orders", WEIR_CONTROL_PLANE: `127.0.0.1:${await freePort()}` };
  const agent = new WeirProcess(["agent", ...FREE_PORT_FLAGS, "--", "echo", "started"], {
    cwd: scratchFolder(),
    env,
  });
  await agent.line(/the agent is up/);
  expect(await agent.end("SIGTERM")).toBe(143);
  expect(agent.stdout).not.toContain("started");
});

test.each([
  { between: "a shell that waits for it", line: "sh -c 'echo up; exec sleep 600'; true" },
  {
    between: "a shell that started it with SIGINT ignored",
    line: "sh -c 'echo up; exec sleep 600' & wait",
  },
])(
  "SIGINT to an agent stops its program without SIGKILL, even if the program runs under $between",
  async ({ line }) => {
    const env = { WEIR_CONTROL_PLANE: `127.0.0.1:${await freePort()}` };
    const agent = new WeirProcess(["agent", ...FREE_PORT_FLAGS, "--", "sh", "-c", line], {
      cwd: scratchFolder(),
      env,
    });
    await agent.line(/^up$/m);
    expect(await agent.end("SIGINT")).toBe(exitCodeOfSignal("SIGINT"));
    expect(agent.stderr).not.toContain("killed");
  },
);

const AS_PROCESS_1 = ["--map-root-user", "--pid", "--fork", "--kill-child", "--mount-proc"];
const canUnshare = spawnSync("unshare", [...AS_PROCESS_1, "true"]).status === 0;

/** A script that creates an orphan process, and sends a signal to PID 1 after the orphan is reaped. */
const LEAVES_ORPHAN = `
const orphan = require("child_process").execSync("sleep 0.1 >/dev/null 2>&1 & echo $!").toString().trim();
process.on("SIGUSR1", () => process.kill(1, "SIGQUIT"));
process.on("SIGQUIT", () => { console.log(process.env["discovery.type"]); process.exit(3); });
let isReaped = false;
setInterval(() => {
  if (isReaped || require("fs").existsSync("/proc/" + orphan)) return;
  isReaped = process.kill(1, "SIGUSR1");
}, 20);`;

test.skipIf(!canUnshare)(
  "an agent that runs as PID 1 acts as an init process for its program",
  async () => {
    const plane = ["--control-plane", `127.0.0.1:${await freePort()}`];
    const weir = [
      process.execPath,
      WEIR_BUNDLE_PATH,
      "agent",
      ...FREE_PORT_FLAGS,
      ...plane,
      "--",
      process.execPath,
      "-e",
      LEAVES_ORPHAN,
    ];
    const env = ["env", "discovery.type=single-node"];
    const container = new RunningProcess("unshare", [...AS_PROCESS_1, ...env, ...weir], {
      cwd: scratchFolder(),
    });
    expect(await container.exited).toBe(3);
    expect(container.stdout).toMatch(/^single-node$/m);
  },
);

test.skipIf(!hasPython)("the restart signal reaches the application as SIGTERM", async () => {
  const { agent, states, answer } = await startAgentUnderLoad(
    ["--restart-signal", "SIGINT"],
    ["SIGTERM", "handles", "true"],
  );
  agent.child.kill("SIGINT");
  await waitUntil(async () => expect(await states()).toEqual(["draining"]));
  expect(await answer()).toBe(200);
  expect(await agent.exited).toBe(3);
  expect(receivedSignals(agent)).toEqual(["got SIGTERM"]);
  // The second registration carries the announcement.
  expect(agent.stderr).toContain('"generation":2');
});

test.skipIf(!canUnshare)(
  "the init process and the agent mask a secret in their arguments, and pass it on",
  async () => {
    const plane = ["--control-plane", `127.0.0.1:${await freePort()}`];
    const script = 'echo "got $0"; cat /proc/1/cmdline /proc/$PPID/cmdline; env';
    const command = ["sh", "-c", script, "postgres://web:hunter2@db"];
    const weir = [process.execPath, WEIR_BUNDLE_PATH, "agent", ...FREE_PORT_FLAGS, ...plane];
    const container = new RunningProcess("unshare", [...AS_PROCESS_1, ...weir, "--", ...command], {
      cwd: scratchFolder(),
    });
    expect(await container.exited).toBe(0);
    expect(container.stdout.match(/(got )?postgres:\/\/\S+@db/g)).toEqual([
      "got postgres://web:hunter2@db",
      "postgres://***@db",
      "postgres://***@db",
    ]);
  },
);
