import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { findNginx } from "../../support/third-party/nginx.ts";
import { gunicornCommand } from "./leave-programs.ts";

/** A web server with its documented reload and stop signals. It returns its configured name in `x-instance`. */
export interface SignalledProgram {
  readonly kind: string;
  readonly reload: NodeJS.Signals;
  readonly stop: NodeJS.Signals;
  readonly command: readonly string[];
  /** Writes the config that the server reads at startup and on each reload. */
  configure(name: string): Promise<void>;
}

export type ProgramMaker = (folder: string, port: number) => Promise<SignalledProgram>;

/**
 * nginx and gunicorn run without keep-alive, as docs/start/adding-a-service.md advises, because their reloads close
 * idle connections without notice.
 */
export const SIGNALLED_PROGRAMS: readonly ProgramMaker[] = [nginx, gunicorn, node];

/** Runs nginx with a master and two workers, as its container image does. */
async function nginx(folder: string, port: number): Promise<SignalledProgram> {
  const binary = findNginx();
  if (binary === undefined)
    throw new Error("nginx is not installed; try: apt-get install nginx-light");
  await mkdir(join(folder, "temp"));
  const temps = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  const settings = (name: string): string => `
daemon off;
worker_processes 2;
pid nginx.pid;
events {}
http {
  access_log off;
  keepalive_timeout 0;
  ${temps.map((kind) => `${kind}_temp_path temp/${kind};`).join(" ")}
  server {
    listen 127.0.0.1:${port};
    add_header x-instance ${name};
    location / { return 200 "${name}"; }
    location = /slow { limit_rate 1024; return 200 "${"s".repeat(2_048)}"; }
  }
}`;
  return {
    kind: "nginx",
    reload: "SIGHUP",
    stop: "SIGQUIT",
    command: [binary, "-p", folder, "-e", "stderr", "-c", "nginx.conf"],
    configure: (name) => writeFile(join(folder, "nginx.conf"), settings(name)),
  };
}

async function gunicorn(folder: string, port: number): Promise<SignalledProgram> {
  const path = join(folder, "gunicorn.conf.py");
  return {
    kind: "gunicorn",
    reload: "SIGHUP",
    stop: "SIGTERM",
    command: [...(await gunicornCommand(port)), "--config", path],
    configure: (name) => writeFile(path, `keepalive = 0\nraw_env = ["NAME=${name}"]\n`),
  };
}

const NODE_SERVER = `
const read = () => require("fs").readFileSync(process.argv[1], "utf8");
let name = read();
const server = require("http").createServer((request, response) => {
  const end = () => response.setHeader("x-instance", name).end(name);
  request.resume().on("end", () => setTimeout(end, request.url === "/slow" ? 2000 : 0));
}).listen(Number(process.argv[2]), "127.0.0.1");
process.on("SIGUSR2", () => { name = read(); }).on("SIGINT", () => server.close());`;

async function node(folder: string, port: number): Promise<SignalledProgram> {
  const path = join(folder, "name");
  return {
    kind: "node",
    reload: "SIGUSR2",
    stop: "SIGINT",
    command: [process.execPath, "-e", NODE_SERVER, path, `${port}`],
    configure: (name) => writeFile(path, name),
  };
}
