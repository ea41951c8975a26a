/** The application of all instances. It responds with the address at which it was called, and the rule that applied. */
import { createServer, type RequestListener } from "node:http";
import { freePort } from "../../../test/support/harness/free-port.ts";
import { serveLocally } from "../../../test/support/harness/local-server.ts";
import { RULE_HEADER } from "./routes.ts";

const respond: RequestListener = ({ socket, headers }, response) => {
  response.end(`${socket.localAddress} ${headers[RULE_HEADER] ?? ""}.`);
};

/** @param hosts loopback addresses. @returns the port, which is the same on all of them */
export async function startBackend(hosts: readonly string[]): Promise<number> {
  const port = await freePort();
  // Connections stay open, because both sizes would otherwise differ in how often they connect.
  const options = { keepAliveTimeout: 0, connectionsCheckingInterval: 3_600_000 };
  for (const host of hosts) await serveLocally(createServer(options, respond), { host, port });
  return port;
}
