import { connect, createServer, type Socket } from "node:net";
import { setImmediate as turn } from "node:timers/promises";
import { serveLocally } from "../harness/local-server.ts";

/**
 * How many bytes at the start and end of each read are relayed one by one. Relaying all bytes that way reaches only
 * about 2 KiB/s on a busy machine, which is too slow for replicas to synchronize.
 */
const SINGLE_BYTES = { first: 256, last: 16 };

/**
 * Relays connections to `targetPort` byte by byte in both directions, which must not affect any program.
 * Each byte is written in its own turn of the event loop, so that few arrive together. The middle of a long read is
 * written in one piece.
 *
 * @returns the port to connect to
 */
export async function startByteByByteRelay(targetPort: number): Promise<number> {
  const server = createServer((client) => {
    const target = connect({ port: targetPort, host: "127.0.0.1" });
    pass(client, target);
    pass(target, client);
  });
  return (await serveLocally(server)).port;
}

function pass(from: Socket, to: Socket): void {
  to.setNoDelay(true);
  const end = (): void => void to.destroy();
  from.once("error", end).once("close", end);
  const read = async (): Promise<void> => {
    for await (const chunk of from as AsyncIterable<Buffer>) {
      for (let at = 0; at < chunk.length && to.writable;) {
        const next =
          at < SINGLE_BYTES.first ? at + 1 : Math.max(at + 1, chunk.length - SINGLE_BYTES.last);
        to.write(chunk.subarray(at, next));
        at = next;
        await turn();
      }
    }
    to.end();
  };
  read().catch(end);
}
