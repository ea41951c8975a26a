import { writeFile } from "node:fs/promises";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { serveLocally } from "../support/harness/local-server.ts";
import { actAsClient, actAsServer } from "./connect-adapters.ts";
import {
  buildSuiteProgram,
  runUntilExit,
  type SuiteEnvironment,
  type SuiteResult,
} from "./suite.ts";

const COMMANDS = "connectrpc.com/conformance/cmd";
const PIPE = fileURLToPath(new URL("stdio-pipe.ts", import.meta.url));

const TIMEOUT_MS = 900_000;

/** The suite's default features without TLS, which the agent does not use towards instances. */
const FEATURES = { supportsTls: false, supportsHalfDuplexBidiOverHttp1: true };

/** The features that work across HTTP versions. gRPC and full duplex need HTTP/2 on both sides. */
const CROSSED_FEATURES = {
  ...FEATURES,
  protocols: ["PROTOCOL_CONNECT", "PROTOCOL_GRPC_WEB"],
  streamTypes: ["UNARY", "CLIENT_STREAM", "SERVER_STREAM", "HALF_DUPLEX_BIDI_STREAM"].map(
    (type) => `STREAM_TYPE_${type}`,
  ),
};

/** Runs the suite's server cases, which send unusual requests from connect-go and grpc-go clients. */
export async function runConnectServerCases(mesh: SuiteEnvironment): Promise<SuiteResult> {
  const server = await buildSuiteProgram(`${COMMANDS}/referenceserver`);
  const act = (runner: Socket) => actAsServer(mesh, runner, server, false);
  return runCases(mesh, { name: "connect-server", mode: "server", features: FEATURES, act });
}

/** Runs the server cases from HTTP/1.1 to HTTP/2 and the reverse. Case names show the client's version. */
export async function runConnectCrossVersion(mesh: SuiteEnvironment): Promise<SuiteResult> {
  const server = await buildSuiteProgram(`${COMMANDS}/referenceserver`);
  const act = (runner: Socket) => actAsServer(mesh, runner, server, true);
  const features = CROSSED_FEATURES;
  return runCases(mesh, { name: "connect-crossed", mode: "server", features, act });
}

/** Runs the suite's client cases (unusual responses, cancellation) against connect-go and grpc-go servers. */
export async function runConnectClientCases(mesh: SuiteEnvironment): Promise<SuiteResult> {
  const client = await buildSuiteProgram(`${COMMANDS}/referenceclient`);
  const act = (runner: Socket) => actAsClient(mesh, runner, client);
  return runCases(mesh, { name: "connect-client", mode: "client", features: FEATURES, act });
}

interface Cases {
  readonly name: string;
  /** The runner's `--mode`: the role of the program under test. */
  readonly mode: "client" | "server";
  readonly features: object;
  /** Called each time that the runner starts the program under test. */
  readonly act: (runner: Socket) => Promise<void>;
}

async function runCases({ stage }: SuiteEnvironment, cases: Cases): Promise<SuiteResult> {
  const { name, mode, features, act } = cases;
  const runner = await buildSuiteProgram(`${COMMANDS}/connectconformance`);
  const configPath = join(stage.directory, `${name}.yaml`);
  await writeFile(configPath, JSON.stringify({ features }));
  const listener = createServer({ allowHalfOpen: true, noDelay: true }, (socket) => {
    act(socket).catch((error: unknown) => {
      stage.note(`${name}: ${error}`);
      socket.destroy();
    });
  });
  const { port } = await serveLocally(listener);
  // One server at a time, so that no agent starts while cases with short deadlines run.
  const flags = ["--mode", mode, "--conf", configPath, "--max-servers", "1"];
  const command = [runner, ...flags, "--", process.execPath, PIPE, String(port), mode];
  const { exit, output } = await runUntilExit(stage, `${name}-runner`, command, TIMEOUT_MS);
  listener.close();
  return readOutput(output, exit);
}

/** @throws Error unless the summary accounts for every case and for the exit code. */
function readOutput(output: string, exit: number | string): SuiteResult {
  const failures = [...output.matchAll(/^FAILED: (.*):\n((?:\t.*\n)*)/gm)].map(
    ([, name = "", message = ""]) => ({ name, message: message.replace(/^\t/gm, "").trim() }),
  );
  const [, total, passed] = /^Total cases: (\d+)\n(\d+) passed/m.exec(output) ?? [];
  const isComplete =
    Number(passed) + failures.length === Number(total) && !output.includes("could not be run");
  if (!isComplete || (exit === 0) !== (failures.length === 0))
    throw new Error(`Connect's runner ended with ${exit}:\n${output.slice(-2_000)}`);
  return { total: Number(total), failures };
}
