/** An HTTP server that responds to every request with its pod's name, or with its command line argument. */
import { createServer } from "node:http";

const name = process.argv[2] ?? process.env["HOSTNAME"];
const server = createServer((_, response) => response.end(name)).listen(8080);
process.once("SIGTERM", () => server.close());
