import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

// Responds with its name after `x-delay-ms`. The status is 500 if `x-fail` holds this name.
const [name] = process.argv.slice(2);
const server = createServer(({ headers }, response) => {
  response.statusCode = headers["x-fail"] === name ? 500 : 200;
  setTimeout(() => response.end(name), Number(headers["x-delay-ms"] ?? 0));
});
server.keepAliveTimeout = 0;
server.listen(0, "127.0.0.1", () => process.send?.((server.address() as AddressInfo).port));
