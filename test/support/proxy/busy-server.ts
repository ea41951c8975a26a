import { once } from "node:events";
import { connect } from "node:net";
import { Worker } from "node:worker_threads";
import { onTestFinished } from "vitest";

const PROGRAM = `
const { parentPort, workerData: { kind, gate } } = require("node:worker_threads");
const count = (input, output = input) => {
  let bytes = 0;
  input.on("error", () => {}).on("data", (part) => (bytes += part.length));
  input.on("end", () => output.end(bytes + " bytes"));
};
const server = require("node:" + kind).createServer({ allowHalfOpen: kind === "net" }, count);
server.listen({ host: "127.0.0.1", port: 0, backlog: 1 }, () => {
  parentPort.postMessage(server.address().port);
  Atomics.wait(gate, 0, 0);
  server._handle.listen(128);
});`;

export interface BusyServer {
  readonly port: number;
  resume(): void;
}

/** Starts a server whose listen backlog is full until `resume`. It responds with the size of the request's body. */
export async function startBusyServer(kind: "http" | "http2" | "net"): Promise<BusyServer> {
  const gate = new Int32Array(new SharedArrayBuffer(4));
  const worker = new Worker(PROGRAM, { eval: true, execArgv: [], workerData: { kind, gate } });
  const [port] = (await once(worker, "message")) as [number];
  const fillers = [1, 2, 3].map(() => connect(port, "127.0.0.1").on("error", () => {}));
  onTestFinished(async () => {
    for (const socket of fillers) socket.destroy();
    await worker.terminate();
  });
  await Promise.any(fillers.map((socket) => once(socket, "connect")));
  return {
    port,
    resume(): void {
      Atomics.store(gate, 0, 1);
      Atomics.notify(gate, 0);
    },
  };
}
