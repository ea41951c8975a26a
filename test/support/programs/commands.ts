import { mkdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { scratchFolder } from "../harness/scratch-folder.ts";
import { WeirProcess } from "./weir-process.ts";

const ANY_PORT = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--settle-after", "0s"];

/** An operator's terminal in an empty folder. Its processes end with the test. */
export function aTerminal() {
  const folder = scratchFolder();
  const terminal = {
    folder,
    /** The server address that commands use. Set by `server`, or by the test. */
    address: "",
    start(...args: string[]) {
      return new WeirProcess(args, { cwd: folder, env: { WEIR_SERVER: terminal.address } });
    },
    async server(...flags: string[]) {
      const server = terminal.start("server", ...ANY_PORT, ...flags);
      [, terminal.address = ""] = await server.line(/gRPC API +(\S+)/);
      return server;
    },
    async run(line: string) {
      const child = terminal.start(...line.split(" "));
      return { exit: await child.exited, out: child.stdout, err: child.stderr };
    },
    write(path: string, text: string) {
      mkdirSync(dirname(join(folder, path)), { recursive: true });
      writeFileSync(join(folder, path), text);
    },
  };
  return terminal;
}
