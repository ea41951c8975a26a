/** Responds to every request with the name of its pod, or with its argument. */
import { createServer } from "node:http";

const name = process.argv[2] ?? process.env["HOSTNAME"];
const server = createServer((_, response) => response.end(name)).listen(8080);
process.once("SIGTERM", () => server.close());
