/** Shared helpers of the conformance suites: building programs, result types, and an agent in front of a server. */
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import type { Protocol } from "../../src/gen/weir/v1/types.ts";
import { startAgent } from "../e2e/harness/agents.ts";
import type { ControlPlane } from "../e2e/harness/control-plane.ts";
import { buildGo } from "../e2e/harness/grpc-programs.ts";
import { Registrar } from "../e2e/harness/registrar.ts";
import type { Stage } from "../e2e/harness/stage.ts";

/** The Go module that pins the versions of the suites and their dependencies. */
const MODULE = fileURLToPath(new URL(".", import.meta.url));

export interface SuiteEnvironment {
  readonly stage: Stage;
  readonly plane: ControlPlane;
}

export interface FailedSuiteCase {
  readonly name: string;
  readonly message: string;
}

export interface SuiteResult {
  readonly total: number;
  readonly failures: readonly FailedSuiteCase[];
}

/** Builds a `tool` listed in go.mod, unless it is up to date. @returns the binary's path */
export async function buildSuiteProgram(source: string): Promise<string> {
  try {
    return await buildGo(MODULE, `conformance-${basename(source)}`, source);
  } catch (cause) {
    const need = "it needs Go 1.27 or newer, and access to Go's module proxy";
    throw new Error(`${source} could not be built: ${need}\n${cause}`, { cause });
  }
}

export interface FrontAgent {
  /** The agent's port on 127.0.0.1. */
  readonly port: number;
  stop(): void;
}

/** Starts an agent that routes every path to one server, because the suites' clients cannot name a service. */
export async function startAgentInFront(
  { stage, plane }: SuiteEnvironment,
  server: { readonly name: string; readonly port: number; readonly protocol: Protocol },
): Promise<FrontAgent> {
  const service = `${server.name}-${server.port}`;
  const registrar = new Registrar(stage, plane, service, server.protocol);
  await registrar.register({ name: service, port: server.port, pid: process.pid });
  const config = { subscribe: [service], routes: [{ pathPrefix: "/", service }] };
  const id = `agent-${service}`;
  const agent = await startAgent(stage, { id, controlPlane: plane.address, config });
  return {
    port: Number(new URL(agent.origin).port),
    stop: () => agent.program().signal("SIGKILL"),
  };
}

/** Runs a program to its end, or kills it after `timeoutMs`. Its output also goes to `NAME.log`. */
export async function runUntilExit(
  stage: Stage,
  name: string,
  command: readonly string[],
  timeoutMs: number,
): Promise<{ exit: number | string; output: string }> {
  const program = stage.spawnCommand(name, command);
  let output = "";
  for (const stream of [program.child.stdout, program.child.stderr])
    stream?.setEncoding("utf8").on("data", (text: string) => {
      output += text;
    });
  const timer = setTimeout(() => {
    output += `\nkilled after ${timeoutMs / 1_000} s`;
    program.signal("SIGKILL");
  }, timeoutMs);
  const exit = await program.exited;
  clearTimeout(timer);
  return { exit, output };
}
