import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { expect, test } from "vitest";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { aControlPlaneServer } from "../../support/mesh/mesh.ts";
import { runProgramIn, terminalEnvironment } from "../../support/programs/npm.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

/** The timeout is long, because pip may have to download the packages first. */
const PYTHON_TIMEOUT_MS = 300_000;

const PYTHON_PACKAGES = [
  "grpcio==1.86.1",
  "grpcio-reflection==1.86.1",
  "grpcio-health-checking==1.86.1",
];

/** A gRPC server that supports only the older (v1alpha) reflection API. */
const PYTHON_SERVER = `
import grpc
from concurrent import futures
from grpc_health.v1 import health, health_pb2_grpc
from grpc_reflection.v1alpha import reflection
server = grpc.server(futures.ThreadPoolExecutor())
health_pb2_grpc.add_HealthServicer_to_server(health.HealthServicer(), server)
reflection.enable_server_reflection(["grpc.health.v1.Health"], server)
print("port", server.add_insecure_port("127.0.0.1:0"), flush=True)
server.start()
server.wait_for_termination()
`;

const hasPip = spawnSync("python3", ["-m", "pip", "--version"]).status === 0;

test.skipIf(!hasPip)(
  "weir call works with a Python gRPC server that supports only v1alpha reflection",
  async () => {
    const folder = scratchFolder();
    const packages = join(folder, "packages");
    const environment = terminalEnvironment({ PIP_TARGET: packages, PYTHONPATH: packages });
    await runProgramIn(
      folder,
      "python3",
      ["-m", "pip", "install", "-q", ...PYTHON_PACKAGES],
      environment,
    );
    const options = { env: environment, cwd: folder };
    const server = new RunningProcess("python3", ["-c", PYTHON_SERVER], options);
    const [, port = ""] = await server.line(/port (\d+)/);
    const { address } = await aControlPlaneServer();
    const weir = async (...args: string[]) => {
      const process = new WeirProcess(args, { env: { WEIR_SERVER: address } });
      return { exit: await process.exited, stdout: process.stdout, stderr: process.stderr };
    };
    const registered = await weir(
      "register",
      "python",
      `127.0.0.1:${port}`,
      "--once",
      "--lease",
      "5m",
    );
    expect(registered.exit, registered.stderr).toBe(0);
    const healthy = await weir("call", "python", "Check");
    expect(JSON.parse(healthy.stdout)).toEqual({ status: "SERVING" });
    const unknown = await weir("call", "python", "Check", '{"service": "missing"}');
    expect([unknown.exit, unknown.stderr]).toEqual([3, expect.stringMatching(/NOT_FOUND/)]);
  },
  PYTHON_TIMEOUT_MS,
);
