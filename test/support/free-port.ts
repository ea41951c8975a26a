import { createServer, type Server } from "node:net";

/** Below the kernel's ephemeral range (32768 and up), so that no outgoing connection takes a port found free. */
const LOWEST = 18_000;
const COUNT = 7_000;

/** More taken ports in a row mean that something else is wrong. */
const MAX_GUESSES = 200;

/**
 * A free loopback port, for programs that do not accept port 0. No other caller gets it while this process lives,
 * also not before it is bound or during a restart: this process listens on its twin, `COUNT` above it, as a lock.
 */
export async function freePort(): Promise<number> {
  for (let guess = 0; guess < MAX_GUESSES; guess++) {
    const port = LOWEST + Math.floor(Math.random() * COUNT);
    const lock = await listenOn(port + COUNT);
    if (lock === undefined) continue;
    lock.unref();
    const trial = await listenOn(port);
    if (trial === undefined) continue;
    await new Promise((resolve) => trial.close(resolve));
    return port;
  }
  throw new Error(`no free port from ${LOWEST} on after ${MAX_GUESSES} guesses`);
}

/** @returns `undefined` when the port is taken. */
function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}
