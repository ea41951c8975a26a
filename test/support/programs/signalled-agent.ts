import { spawnSync } from "node:child_process";
import { once } from "node:events";
import { constants } from "node:os";
import { expect, onTestFinished } from "vitest";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { RunningProcess } from "../harness/running-process.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { aControlPlaneServer, aMesh, aServer, registerEndpoint } from "../mesh/mesh.ts";
import { WEIR_BUNDLE_PATH } from "./weir-process.ts";

export const FREE_PORT_FLAGS = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];

/** Finds the real interpreter, because `python3` may be a version manager's slow wrapper script. */
const python = spawnSync("python3", ["-c", "import sys; print(sys.executable)"], {
  encoding: "utf8",
});
export const hasPython = python.status === 0;

/** A Python program that reacts to one signal as its arguments specify, and exits with 9 on SIGVTALRM. */
const PROGRAM = `
import os, resource, signal, sys, time
name, reaction, ends = sys.argv[1:]
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
def handle(*_):
    os.write(1, f"got {name}\\n".encode())
    if ends == "true": os._exit(3)
signal.signal(signal.SIGVTALRM, lambda *_: os._exit(9))
signal.signal(signal.Signals[name], {"handles": handle, "ignores": signal.SIG_IGN, "dies": signal.SIG_DFL}[reaction])
os.write(1, b"up\\n")
while True: time.sleep(0.05)`;

/** Starts an agent that runs a program, with another client's request in flight. The test serves the instance's port. */
export async function startAgentUnderLoad(flags: readonly string[], program: readonly string[]) {
  const { address } = await aControlPlaneServer();
  const { server, port } = await aServer(() => undefined);
  const joins = ["--control-plane", address, "--service", "orders", "--port", `${port}`];
  // The agent is detached, so that it has no terminal even if the test has one.
  const command = ["--", python.stdout.trim(), "-IS", "-c", PROGRAM, ...program];
  const agent = new RunningProcess(
    process.execPath,
    [WEIR_BUNDLE_PATH, "agent", ...FREE_PORT_FLAGS, ...joins, ...flags, ...command],
    // Do not inherit the environment, where the control plane above has set WEIR_LOG_LEVEL=silent.
    { cwd: scratchFolder(), detached: true, env: { PATH: process.env["PATH"] } },
  );
  await agent.line(/^up$/m);
  const api = connectApi(address);
  onTestFinished(() => api.close());
  const states = async () => {
    const request = { namespace: "default", service: "orders", metadata: new Map() };
    const { instances } = await api.registry.listInstances(request);
    return instances.filter(({ instance }) => instance.id !== "other").map(({ state }) => state);
  };
  await waitUntil(async () => expect(await states()).toEqual(["healthy"]));
  const mesh = await aMesh(address, { subscribe: ["orders"] });
  const answered = mesh
    .fetch("http://orders.weir/", { method: "POST" })
    .then(({ status }) => status, String);
  const lost = answered.then((end) => Promise.reject(new Error(`${end}\n${agent.stderr}`)));
  const [, response] = await Promise.race([once(server, "request"), lost]);
  // Register a second instance, because draining a service's last instance does not wait.
  await registerEndpoint(address, "other", port);
  const answer = () => {
    response.end();
    return answered;
  };
  return { agent, states, answer };
}

const REACTIONS = ["handles", "ignores", "dies"] as const;
export const exitCodeOfSignal = (signal: NodeJS.Signals) => 128 + constants.signals[signal];
export const receivedSignals = ({ stdout }: RunningProcess) => stdout.match(/^got .*/gm) ?? [];

export function signalTestCases(rows: readonly (readonly [NodeJS.Signals, ...string[]])[]) {
  return rows.flatMap(([signal, ...flags]) =>
    REACTIONS.map((reaction) => ({ signal, flags, reaction })),
  );
}
