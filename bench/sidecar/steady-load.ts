/** Requests at even intervals, one at a time on each connection, as most sidecars get them. */

import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { splitHostPort } from "../../src/shared/core/host-port.ts";
import { HOST } from "../proxy/subject.ts";
import { variedMessages } from "../proxy/varied-requests.ts";

const CONNECTIONS = 16;

const MESSAGES = variedMessages();

export interface Target {
  readonly address: string;
  readonly host?: string;
}

/** @param targets get requests in turn. @returns the number of responses. @throws Error when one is not 200 */
export async function steadyLoad(
  targets: readonly Target[],
  perSecond: number,
  seconds: number,
): Promise<number> {
  const hosts = new Map(
    Array.from({ length: CONNECTIONS }, (_, i) => {
      const { address, host = HOST } = targets[i % targets.length] as Target;
      return [connect({ ...splitHostPort(address), noDelay: true }), host];
    }),
  );
  const sockets = [...hosts.keys()];
  await Promise.all(sockets.map((socket) => once(socket, "connect")));
  const { promise, resolve, reject } = Promise.withResolvers<void>();
  const free = [...sockets];
  const total = perSecond * seconds;
  let [sent, answered] = [0, 0];
  for (const socket of sockets) {
    socket.on("error", reject).on("close", () => reject(new Error("a connection was closed")));
    onResponse(socket, (head) => {
      if (!head.startsWith("HTTP/1.1 200")) reject(new Error(`a request failed: ${head}`));
      free.push(socket);
      if (++answered === total) resolve();
    });
  }
  const startedAtMs = performance.now();
  const timer = setInterval(() => {
    const due = Math.min(total, ((performance.now() - startedAtMs) * perSecond) / 1_000);
    for (const socket of free.splice(0, Math.max(0, Math.ceil(due - sent)))) {
      socket.write(
        MESSAGES[sent % MESSAGES.length]?.replace(HOST, hosts.get(socket) ?? HOST) ?? "",
      );
      sent++;
    }
  }, 1);
  await promise.finally(() => {
    clearInterval(timer);
    for (const socket of sockets) socket.destroy();
  });
  return answered;
}

/** Calls `listener` after each complete response. */
export function onResponse(socket: Socket, listener: (head: string) => void): void {
  let text = "";
  socket.setEncoding("latin1").on("data", (piece: string) => {
    text += piece;
    const end = text.indexOf("\r\n\r\n");
    const length = Number(/\r\ncontent-length: (\d+)/i.exec(text)?.[1] ?? 0);
    if (end < 0 || text.length < end + 4 + length) return;
    listener(text.slice(0, end));
    text = "";
  });
}
