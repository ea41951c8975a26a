import { createServer } from "node:http";
import { expect, onTestFinished, test } from "vitest";
import { serveLocally } from "../../support/harness/local-server.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { startByteByByteRelay } from "../../support/proxy/slow-relay.ts";
import { findNatsServer, NatsServerProcess } from "../../support/replication/nats-server.ts";

/** A generous timeout that only guards against hangs. */
const LIMIT_MS = 90_000;

const ANY = "127.0.0.1:0";

function portOf(address: string): number {
  return Number(address.slice(address.lastIndexOf(":") + 1));
}

function weir(...args: string[]): WeirProcess {
  const process = new WeirProcess(args, { env: { WEIR_LOG_LEVEL: "warn" } });
  onTestFinished(async () => {
    await process.end("SIGKILL");
  });
  return process;
}

async function aReplica(id: string, natsPort: number): Promise<string> {
  const nats = `nats://127.0.0.1:${natsPort}`;
  const ports = ["--listen", ANY, "--admin", ANY, "--settle-after", "1s"];
  const server = weir("server", ...ports, "--replica-id", id, "--nats", nats);
  const [, address = ""] = await server.line(/gRPC API +(\S+)/);
  return address;
}

test.skipIf(findNatsServer() === undefined)(
  "an agent registers and replicas stay in sync over links that deliver one byte at a time",
  async () => {
    const nats = await NatsServerProcess.start();
    onTestFinished(() => nats.stop());
    const one = await aReplica("one", nats.port);
    const two = await aReplica("two", await startByteByByteRelay(nats.port));
    const application = createServer((_, response) => response.end("served"));
    const { port } = await serveLocally(application);
    const state = ["--state-dir", scratchFolder(), "--listen", ANY, "--admin", ANY];
    const slowly = `127.0.0.1:${await startByteByByteRelay(portOf(two))}`;
    weir("agent", ...state, "--control-plane", slowly, "--service", "orders", "--port", `${port}`);
    const far = ["--state-dir", scratchFolder(), "--listen", ANY, "--admin", ANY];
    const other = weir("agent", ...far, "--control-plane", one);
    const [, proxy = ""] = await other.line(/requests to services +(\S+)/);
    const answer = await waitUntil(
      "a request is served",
      async () => {
        const { status, body } = await sendRequestTo({ port: portOf(proxy) });
        return status === 200 && body;
      },
      { timeoutMs: LIMIT_MS },
    );
    expect(answer).toBe("served");
  },
);
