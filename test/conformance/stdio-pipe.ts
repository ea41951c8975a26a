/**
 * `node stdio-pipe.ts PORT client|server` pipes its stdin and stdout to a local port. Connect's runner starts this
 * script as the program under test, which connects the runner to connect-adapters.ts.
 */
import { connect } from "node:net";

const socket = connect({ port: Number(process.argv[2]), host: "127.0.0.1", noDelay: true });
// Forward the end of stdin only for a client. A server must keep running after stdin closes.
process.stdin.pipe(socket, { end: process.argv[3] === "client" });
socket.pipe(process.stdout);
socket.once("close", () => process.stdin.destroy());
