import { createServer, type Server } from "node:net";
import { Fixture } from "./fixture.ts";

/** Below the kernel's ephemeral range (32768 and up), so that no outgoing connection takes a port found free. */
const LOWEST = 18_000;
const COUNT = 7_000;

/** The maximum number of random ports to try. More failures indicate another problem. */
const MAX_GUESSES = 200;

/**
 * Reserves a free loopback port, for programs that do not accept port 0. The port stays reserved until the fixture
 * closes, even while it is unbound: the fixture listens on `port + COUNT` as a lock.
 */
export function freePort(): Promise<number> {
  return freePorts(1);
}

/** Reserves `count` consecutive free ports, like `freePort`, and returns the first. */
export async function freePorts(count: number): Promise<number> {
  for (let guess = 0; guess < MAX_GUESSES; guess++) {
    const port = LOWEST + Math.floor(Math.random() * (COUNT - count + 1));
    const taken = await Promise.all(Array.from({ length: count }, (_, i) => take(port + i)));
    if (taken.every(Boolean)) return port;
  }
  throw new Error(`no free port from ${LOWEST} on after ${MAX_GUESSES} guesses`);
}

async function take(port: number): Promise<boolean> {
  const lock = await listenOn(port + COUNT);
  lock?.unref();
  Fixture.current.defer(() => lock?.close());
  const trial = lock && (await listenOn(port));
  if (trial !== undefined) await new Promise((resolve) => trial.close(resolve));
  return trial !== undefined;
}

/** @returns `undefined` when the port is taken. */
function listenOn(port: number): Promise<Server | undefined> {
  return new Promise((resolve) => {
    const server = createServer((socket) => socket.destroy());
    server.once("error", () => resolve(undefined));
    server.listen(port, "127.0.0.1", () => resolve(server));
  });
}
