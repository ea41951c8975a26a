/** The program behind a calling agent's inbound port. Its argument is its port on loopback. */
import { createServer } from "node:http";

createServer({ keepAliveTimeout: 0 }, (_, response) => response.end("web")).listen(
  Number(process.argv[2]),
  "127.0.0.1",
);
