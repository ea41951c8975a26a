/** The world outside the Docker host: a web server, and a DNS server without which every unknown name would cost a timeout. */

import { createSocket } from "node:dgram";
import { createServer } from "node:http";

const NXDOMAIN_FLAGS = 0x8183;

const dns = createSocket("udp4", (message, { port, address }) => {
  message.writeUInt16BE(NXDOMAIN_FLAGS, 2);
  dns.send(message, port, address);
}).bind(53);

createServer((_, response) => response.end("outside/world")).listen(80, () =>
  process.stdout.write("ready\n"),
);
