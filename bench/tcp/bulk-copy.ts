import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { percentilesOf, ROUND_TIMEOUT_MS, type Work, type Workload } from "./workload.ts";

const MIB = 2 ** 20;

/** In each direction. It is large enough to make the TLS handshake negligible. */
const COPY_MIB = 64;

const QUERY = Buffer.from("?");

/** Rare enough that the queries add little to the CPU time of the copy. */
const QUERY_PAUSE_MS = 10;

/**
 * The client uploads a block and then downloads it, like a restore and a dump. The reported latencies are those of
 * queries that another connection sends meanwhile.
 */
export async function startBulkCopy(isQuick: boolean): Promise<Workload> {
  const block = randomBytes(COPY_MIB * MIB).fill(0, 0, QUERY.length);
  const server = createServer({ noDelay: true }, (socket) => {
    let received = 0;
    socket.on("error", () => socket.destroy());
    socket.on("data", (bytes: Buffer) => {
      if (received === 0 && bytes.equals(QUERY)) return void socket.write(QUERY);
      received += bytes.length;
      if (received === block.length) socket.end(block);
    });
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return {
    port: (server.address() as AddressInfo).port,
    run: (port) => copiesWithQueries(port, block, isQuick ? 1 : 4),
    stop: async () => void server.close(),
  };
}

async function copiesWithQueries(port: number, block: Buffer, count: number): Promise<Work> {
  const signal = AbortSignal.timeout(ROUND_TIMEOUT_MS);
  const options = { port, host: "127.0.0.1", noDelay: true, signal };
  const socket = connect(options);
  const query = async (): Promise<number> => {
    const startMs = performance.now();
    socket.write(QUERY);
    await once(socket, "data", { signal });
    return performance.now() - startMs;
  };
  await query();
  const timesMs: number[] = [];
  let left = count;
  const copies = async (): Promise<void> => {
    for (; left > 0; left--) await copy(connect(options), block);
  };
  const queries = async (): Promise<void> => {
    for (; left > 0; await sleep(QUERY_PAUSE_MS)) timesMs.push(await query());
  };
  await Promise.all([copies(), queries()]).finally(() => socket.destroy());
  return { units: 2 * COPY_MIB * count, ...percentilesOf(timesMs) };
}

async function copy(socket: Socket, block: Buffer): Promise<void> {
  socket.write(block);
  await once(socket.resume(), "close");
  if (socket.bytesRead !== block.length)
    throw new Error(`the copy returned ${socket.bytesRead} of ${block.length} bytes`);
}
