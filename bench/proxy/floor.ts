/**
 * `node floor.ts [--cert FILE --key FILE [--ca FILE [--dials]]] LISTEN BACKEND...`: the least work that a Node proxy can do. The
 * relay pairs each client with one backend connection and copies bytes without parsing them. It reads and writes sockets in the same way
 * as the agent. With a certificate, it accepts TLS. `--ca` makes the TLS mutual, and `--dials` moves it to the backend connection.
 */
import { readFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import {
  connect as connectTls,
  createSecureContext,
  createServer as createTlsServer,
} from "node:tls";
import { parseArgs } from "node:util";
import { readTunnelBytes } from "../../src/proxy/connections/socket-reader.ts";
import { mustAwaitDrain, writeBorrowedBytes } from "../../src/proxy/connections/socket-writer.ts";
import { splitHostPort } from "../../src/shared/core/host-port.ts";
import { MESH_TLS } from "../../src/shared/listener/tls-options.ts";

const FILE = { type: "string" } as const;
const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { cert: FILE, key: FILE, ca: FILE, dials: { type: "boolean" } },
});
const [listen = "", ...backends] = positionals;
const [cert, key, ca] = [values.cert, values.key, values.ca].map(
  (file) => file && readFileSync(file),
);
const tls = { cert, key, ...(ca && { ...MESH_TLS, ca, requestCert: true }) };
const secureContext = values.dials ? createSecureContext(tls) : undefined;
let turn = 0;

function copy(from: Socket, to: Socket): void {
  readTunnelBytes(from, (bytes) => {
    writeBorrowedBytes(to, "", bytes);
    return !mustAwaitDrain(to);
  });
  to.on("drain", () => from.resume());
  from.on("close", () => to.end());
}

function relay(client: Socket): void {
  const address = splitHostPort(backends[turn++ % backends.length] ?? "");
  const backend: Socket = secureContext
    ? connectTls({ ...address, secureContext, checkServerIdentity: () => undefined })
    : connect(address);
  client.on("error", () => backend.destroy());
  backend.setNoDelay().on("error", () => client.destroy());
  backend.once(secureContext ? "secureConnect" : "connect", () => {
    copy(client, backend);
    copy(backend, client);
  });
}

const server =
  cert === undefined || values.dials
    ? createServer({ noDelay: true }, relay)
    : createTlsServer({ noDelay: true, ...tls }, relay);
server.listen(splitHostPort(listen));
