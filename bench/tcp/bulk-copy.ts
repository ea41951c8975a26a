import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer } from "node:net";
import { percentilesOf, ROUND_TIMEOUT_MS, type Work, type Workload } from "./workload.ts";

const MIB = 2 ** 20;

/** In each direction. It is large enough to make the TLS handshake negligible. */
const COPY_MIB = 64;

/** The client uploads a block and then downloads it, like a restore and a dump. */
export async function startBulkCopy(isQuick: boolean): Promise<Workload> {
  const block = randomBytes(COPY_MIB * MIB);
  const server = createServer((socket) => {
    let received = 0;
    socket.on("error", () => socket.destroy());
    socket.on("data", ({ length }) => {
      received += length;
      if (received === block.length) socket.end(block);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    run: (port) => copies(port, block, isQuick ? 1 : 4),
    stop: async () => void server.close(),
  };
}

async function copies(port: number, block: Buffer, count: number): Promise<Work> {
  const timesMs: number[] = [];
  while (timesMs.length < count) {
    const startMs = performance.now();
    const socket = connect({
      port,
      host: "127.0.0.1",
      signal: AbortSignal.timeout(ROUND_TIMEOUT_MS),
    });
    socket.write(block);
    await once(socket.resume(), "close");
    if (socket.bytesRead !== block.length)
      throw new Error(`the copy returned ${socket.bytesRead} of ${block.length} bytes`);
    timesMs.push(performance.now() - startMs);
  }
  return { units: 2 * COPY_MIB * count, ...percentilesOf(timesMs) };
}
