/** grpc-go's interoperability tests: its client calls its server through an agent. */
import { once } from "node:events";
import { connect } from "node:net";
import { Protocol } from "../../src/gen/weir/v1/types.ts";
import { freePort } from "../support/harness/free-port.ts";
import { waitUntil } from "../support/harness/wait-until.ts";
import {
  buildSuiteProgram,
  type FailedSuiteCase,
  runUntilExit,
  type SuiteEnvironment,
  type SuiteResult,
  startAgentInFront,
} from "./suite.ts";

/** The cases that grpc-go's `interop_test.sh` runs. The others need Google credentials or several servers. */
const CASES = [
  "empty_unary",
  "large_unary",
  "client_streaming",
  "server_streaming",
  "ping_pong",
  "empty_stream",
  "timeout_on_sleeping_server",
  "cancel_after_begin",
  "cancel_after_first_response",
  "status_code_and_message",
  "special_status_message",
  "custom_metadata",
  "unimplemented_method",
  "unimplemented_service",
  "orca_per_rpc",
  "orca_oob",
  "rpc_soak",
  "channel_soak",
];

/** The ORCA cases read load reports through this balancer of the client. */
const SERVICE_CONFIG = { loadBalancingConfig: [{ test_backend_metrics_load_balancer: {} }] };

const TIMEOUT_MS = 60_000;

export async function runGrpcInterop(mesh: SuiteEnvironment): Promise<SuiteResult> {
  const server = await buildSuiteProgram("google.golang.org/grpc/interop/server");
  const client = await buildSuiteProgram("google.golang.org/grpc/interop/client");
  const port = await freePort();
  mesh.stage.spawnCommand("interop-server", [server, `--port=${port}`]);
  await waitUntil("the interop server listens", async () => {
    const socket = connect(port, "127.0.0.1");
    await once(socket, "connect");
    socket.destroy();
    return true;
  });
  const protocol = Protocol.PROTOCOL_GRPC;
  const front = await startAgentInFront(mesh, { name: "interop", port, protocol });
  const failures: FailedSuiteCase[] = [];
  for (const name of CASES) {
    const command = [
      client,
      "--server_host=127.0.0.1",
      `--server_port=${front.port}`,
      `--service_config_json=${JSON.stringify(SERVICE_CONFIG)}`,
      `--test_case=${name}`,
    ];
    const { exit, output } = await runUntilExit(mesh.stage, `interop-${name}`, command, TIMEOUT_MS);
    if (exit !== 0) failures.push({ name, message: output.trim() || `ended with ${exit}` });
  }
  front.stop();
  return { total: CASES.length, failures };
}
