/**
 * `node stdio-pipe.ts PORT client|server` joins its stdin and stdout to a local port. Connect's runner starts it as the program
 * under test, and so talks to connect-adapters.ts.
 */
import { connect } from "node:net";

const socket = connect({ port: Number(process.argv[2]), host: "127.0.0.1", noDelay: true });
// A server must outlive its stdin; a client must see the end of it.
process.stdin.pipe(socket, { end: process.argv[3] === "client" });
socket.pipe(process.stdout);
socket.once("close", () => process.stdin.destroy());
