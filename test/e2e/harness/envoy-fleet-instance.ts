import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

// Responds with its name: with 500 when `x-fail` names it, and after `x-delay-ms`.
const [name] = process.argv.slice(2);
const server = createServer(({ headers }, response) => {
  response.statusCode = headers["x-fail"] === name ? 500 : 200;
  setTimeout(() => response.end(name), Number(headers["x-delay-ms"] ?? 0));
});
server.keepAliveTimeout = 0;
server.listen(0, "127.0.0.1", () => process.send?.((server.address() as AddressInfo).port));
