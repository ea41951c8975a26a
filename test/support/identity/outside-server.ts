import { readFileSync } from "node:fs";
import type { Server } from "node:net";
import { serveLocally } from "../harness/local-server.ts";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { TestCa } from "./certificates.ts";

/** Issues a server certificate from a new CA. */
export function certified(names = "DNS:api.example.com") {
  const ca = new TestCa(scratchFolder());
  const { cert, key } = ca.issue({ names });
  return { ca: ca.pem, pair: { cert: readFileSync(cert), key: readFileSync(key) } };
}

/** Lets the server listen until the test ends. */
export async function portOf(server: Server, host = "127.0.0.1"): Promise<number> {
  return (await serveLocally(server, { host })).port;
}
