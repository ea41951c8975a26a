/**
 * `node floor.ts [--cert FILE --key FILE] LISTEN BACKEND...`: the least work that a Node proxy can do. The relay pairs each client
 * with one backend connection and copies bytes without parsing them. It reads and writes sockets in the same way as the agent.
 */
import { readFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { createServer as createTlsServer } from "node:tls";
import { parseArgs } from "node:util";
import { readBorrowedBytes } from "../../src/proxy/connections/socket-reader.ts";
import { writeBorrowedBytes } from "../../src/proxy/connections/socket-writer.ts";
import { splitHostPort } from "../../src/shared/core/host-port.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { cert: { type: "string" }, key: { type: "string" } },
});
const [listen = "", ...backends] = positionals;
let turn = 0;

/** There is no backpressure, because the benchmarks' clients wait for each response. */
function copy(from: Socket, to: Socket): void {
  readBorrowedBytes(from, (bytes) => writeBorrowedBytes(to, "", bytes));
  from.on("error", () => to.destroy()).on("close", () => to.end());
}

function relay(client: Socket): void {
  const address = splitHostPort(backends[turn++ % backends.length] ?? "");
  const backend = connect({ ...address, noDelay: true });
  copy(client, backend);
  copy(backend, client);
}

const { cert, key } = values;
const server =
  cert === undefined || key === undefined
    ? createServer({ noDelay: true }, relay)
    : createTlsServer({ noDelay: true, cert: readFileSync(cert), key: readFileSync(key) }, relay);
server.listen(splitHostPort(listen));
