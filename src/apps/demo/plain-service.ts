/**
 * A process of a demo service: a plain HTTP server that calls other services to build its response. Arguments: the
 * process name, the agent's URL, and the services to call.
 */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { PlainClient } from "./plain-client.ts";

const [name = "", proxy = "", ...asked] = process.argv.slice(2);
const client = new PlainClient(proxy);

const server = createServer((request, response) => {
  const services = request.url === "/health" ? [] : asked;
  Promise.all(services.map((service) => client.ask(service))).then(
    (answers) => response.end([name, ...answers].join(" ")),
    (error: Error) => response.writeHead(502).end(error.message),
  );
});

server.listen(0, "127.0.0.1", () => process.send?.((server.address() as AddressInfo).port));

// Without a SIGUSR1 listener, Node would open its debugger.
process.on("SIGUSR1", () => undefined);

// The demo has ended or crashed.
process.on("disconnect", () => process.exit());
