import { connect, type Socket } from "node:net";
import { Client, credentials } from "@grpc/grpc-js";
import { splitHostPort } from "../../../src/shared/core/host-port.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

/** Limits a process to the heap size that docs/tasks/operating.md recommends. */
export const SMALL_HEAP_ENV = { NODE_OPTIONS: "--max-old-space-size=256" };

const PORTS = [
  "listen",
  "admin",
  "dns",
  "consul",
  "eureka",
  "nacos",
  "agent",
  "agentAdmin",
] as const;

export type SmallHeapMesh = Awaited<ReturnType<typeof startSmallHeapMesh>>;

/** Starts a server with all ports enabled and an agent, each in a process with a small heap. */
export async function startSmallHeapMesh(folder: string) {
  const at = {} as Record<(typeof PORTS)[number], string>;
  for (const name of PORTS) at[name] = `127.0.0.1:${await freePort()}`;
  const flags = PORTS.slice(0, 6).flatMap((name) => [`--${name}`, at[name]]);
  const options = { env: SMALL_HEAP_ENV, cwd: folder };
  const server = new WeirProcess(["server", ...flags, "--settle-after", "0s"], options);
  const agent = new WeirProcess(
    ["agent", "--control-plane", at.listen, "--listen", at.agent, "--admin", at.agentAdmin],
    options,
  );
  await Promise.all([server.line(/the control plane is up/), agent.line(/the agent is up/)]);
  await waitUntil(
    "the server has settled",
    async () => (await fetch(`http://${at.admin}/readyz`)).ok,
  );
  return {
    at,
    /** Returns whether the server and the agent both respond, and neither has logged an internal error. */
    async isWell(): Promise<boolean> {
      const pages = [at.admin, at.agentAdmin].map((admin) =>
        sendAndReadAll(admin, rawGetRequest("/healthz")),
      );
      const isUp = (await Promise.all(pages)).every((text) => text.startsWith("HTTP/1.1 200"));
      return isUp && !/unexpectedly|internal error/.test(server.stderr + agent.stderr);
    },
    stop: () => Promise.all([agent.end("SIGKILL"), server.end("SIGKILL")]),
  };
}

export function rawGetRequest(path: string, more = "connection: close\r\n"): string {
  return `GET ${path} HTTP/1.1\r\nhost: localhost\r\n${more}\r\n`;
}

export function connectIgnoringErrors(address: string): Socket {
  return connect(splitHostPort(address)).on("error", () => undefined);
}

/** Sends `bytes`, and resolves with everything received until the server closes the connection. */
export function sendAndReadAll(address: string, bytes: string | Buffer): Promise<string> {
  return new Promise((resolve) => {
    let text = "";
    const socket = connectIgnoringErrors(address).setEncoding("latin1");
    socket.on("data", (more) => {
      text += more;
    });
    socket.on("close", () => resolve(text)).write(bytes);
  });
}

/**
 * Sends gRPC messages on one call.
 * @returns the responses, or the status code and details if the call fails
 */
export function sendGrpcMessages(
  address: string,
  path: string,
  ...messages: Uint8Array[]
): Promise<string> {
  const client = new Client(address, credentials.createInsecure());
  const stream = client.makeBidiStreamRequest(
    path,
    (bytes: Uint8Array) => Buffer.from(bytes),
    String,
  );
  let text = "";
  stream
    .on("error", () => undefined)
    .on("data", (more) => {
      text += more;
    });
  for (const message of messages) stream.write(message);
  stream.end();
  return new Promise((resolve) => {
    stream.on("status", ({ code, details }) => {
      client.close();
      setImmediate(() => resolve(code === 0 ? text : `status ${code}: ${details}`));
    });
  });
}
