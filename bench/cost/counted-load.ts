/** Sends exact numbers of requests on connections that stay open, so that no measurement includes a handshake. */
import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import { splitHostPort } from "../../src/shared/core/host-port.ts";
import { onResponse } from "../sidecar/steady-load.ts";

export const CONNECTIONS = 16;

export interface Traffic {
  /** Complete requests, which are sent in turn. */
  readonly requests: readonly string[];
  /** Enables TLS. */
  readonly ca?: Buffer;
}

export interface CountedLoad {
  /** @throws Error when a connection closes, or a status is not 200 */
  send(count: number, inFlight: number): Promise<void>;
  close(): void;
}

export async function openLoad(address: string, { requests, ca }: Traffic): Promise<CountedLoad> {
  const free: Socket[] = [];
  let [turn, unsent, unanswered] = [0, 0, 0];
  let batch: PromiseWithResolvers<void> | undefined;
  const sendNext = (): void => {
    if (unsent-- > 0) free.shift()?.write(requests[turn++ % requests.length] ?? "");
  };
  for (let i = 0; i < CONNECTIONS; i++) {
    const target = splitHostPort(address);
    const socket: Socket = ca === undefined ? connect(target) : connectTls({ ...target, ca });
    await once(socket, ca === undefined ? "connect" : "secureConnect");
    socket.on("error", (error) => batch?.reject(error));
    socket.on("close", () => batch?.reject(new Error("a connection was closed")));
    onResponse(socket, (head) => {
      if (!head.startsWith("HTTP/1.1 200")) batch?.reject(new Error(`a request failed: ${head}`));
      free.push(socket);
      if (--unanswered === 0) batch?.resolve();
      else sendNext();
    });
    free.push(socket.setNoDelay());
  }
  const sockets = [...free];
  return {
    async send(count, inFlight) {
      if (sockets.some(({ destroyed }) => destroyed)) throw new Error("a connection was closed");
      batch = Promise.withResolvers();
      [unsent, unanswered] = [count, count];
      for (let i = 0; i < inFlight; i++) sendNext();
      await batch.promise;
    },
    close() {
      for (const socket of sockets) socket.destroy();
    },
  };
}
