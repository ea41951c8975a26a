/** Runs the Python package in real servers with the lines of docs/tasks/clients.md. */

import { once } from "node:events";
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { IS_LINUX, skipWithout } from "../../support/harness/requirements.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  connectTestApi,
  startReplicaIn,
  startSecureCluster,
} from "../../support/identity/secure-cluster.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { terminalEnvironment } from "../../support/programs/npm.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";
import { installPythonPackage, installPythonServers } from "./programs.ts";

/** Generous, because the first test downloads packages. */
const TIMEOUT_MS = 600_000;

const lines = (name: string) =>
  markedCodeBlocksIn("docs/tasks/clients.md", "lines").get(name) ?? "";

/** Holds a request for /held until the file `release` exists. */
const RESPOND = `
import asyncio, os, time
def respond(path):
    os.write(1, f"began {path}\\n".encode())
    while path == "/held" and not os.path.exists("release"): time.sleep(0.02)
    return b"served"`;

const FILES = {
  // A worker needs hashlib for its random seed after it has changed its user, who may be unable to read Python's files.
  "gunicorn.conf.py": `${lines("gunicorn")}\ncontrol_socket_disable = True\nimport hashlib`,
  "wsgi.py": `${RESPOND}
def app(environ, start):
    start("200 OK", [])
    return [respond(environ["PATH_INFO"])]`,
  // Does not finish loading while the file `slow` exists.
  "slow.py":
    "import os, time\nwhile os.path.exists('slow'): time.sleep(0.02)\nfrom wsgi import app",
  "patched.py": "from gevent import monkey\nmonkey.patch_all()\nfrom wsgi import app",
  // This application takes the lifespan event for a request, and uses its own name after the middleware has rebound it.
  "asgi.py": `${RESPOND}
async def app(scope, receive, send):
    await receive()
    body = await asyncio.to_thread(app.respond, scope["path"])
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": body})
app.respond = respond
${lines("uvicorn")}`,
  // Blocks its event loop, and forks a child that outlives the server.
  "blocking.py": `${RESPOND}
async def app(scope, receive, send):
    if scope["path"] == "/fork" and os.fork() == 0: time.sleep(3600)
    body = respond(scope["path"])
    await send({"type": "http.response.start", "status": 200})
    await send({"type": "http.response.body", "body": body})
${lines("uvicorn")}`,
  // Stands in for the type check of `fastapi run`, and for the thread of Starlette's test client.
  "tools.py": `
import asyncio, sys, threading
class FastAPI:
    async def __call__(self, scope, receive, send): print(send)
sys.modules["fastapi"] = sys.modules["starlette.testclient"] = sys.modules[__name__]
app = FastAPI()
${lines("uvicorn")}
print(isinstance(app, FastAPI))
threading.Thread(target=asyncio.run, args=[app({"type": "lifespan"}, None, "unwrapped")]).start()`,
  // Stands in for uWSGI, which needs a compiler to install, and provides this module.
  "embedded.py": `
import sys, weir
sys.modules["uwsgi"] = sys
weir.register("orders", 8000).close(0)`,
  // Ends when its registrar has closed a silent connection, and one on which another user sent the right secret.
  "peers.py": `
import contextlib, os, socket
from weir._registrar_link import RegistrarLink, settings_of
link = RegistrarLink(settings_of("orders", 8000, 0, 0, {}), os.urandom(32))
for user, greeting in (0, b""), (65534, link._secret):
    os.seteuid(user)
    with socket.socket(socket.AF_UNIX) as peer:
        peer.connect(link._address)
        with contextlib.suppress(ConnectionError):
            peer.send(greeting)
            peer.recv(1)`,
  "loop.py": `${RESPOND}
import logging, weir
logging.basicConfig(level="INFO")
async def handle(reader, writer):
    path = (await reader.readuntil(b"\\r\\n\\r\\n")).decode().split()[1]
    writer.write(b"HTTP/1.0 200 OK\\r\\n\\r\\n" + await asyncio.to_thread(respond, path))
    writer.close()
async def main():
    server = await asyncio.start_server(handle, "127.0.0.1", 8000)
${lines("asyncio").replace("grpc", "http1").replaceAll(/^/gm, "    ")}
asyncio.run(main())`,
};

/** @param more further arguments of the adapters */
async function startPython(command: string, env: Record<string, string>, more = "") {
  skipWithout("pip3");
  const PYTHONPATH = `${await installPythonPackage()}:${await installPythonServers()}`;
  const [cwd, port] = [scratchFolder(), await freePort()];
  const withPort = (text: string) => text.replaceAll("8000", `${port}`);
  for (const [name, text] of Object.entries(FILES))
    writeFileSync(
      join(cwd, name),
      withPort(text.replace('"orders", 8000)', `"orders", 8000, ${more})`)),
    );
  const options = { cwd, env: terminalEnvironment({ PYTHONPATH, ...env }) };
  return {
    cwd,
    port,
    app: new RunningProcess("python3", ["-m", ...withPort(command).split(" ")], options),
  };
}

async function startMesh() {
  const replica = await startReplicaIn(scratchFolder());
  const api = connectTestApi(replica.address);
  const query = {
    namespace: "default",
    service: "orders",
    metadata: new Map(),
    pageSize: 0,
    pageToken: "",
  };
  const port = await freePort();
  await anAgent(replica.address, "", { listen: `127.0.0.1:${port}` });
  return {
    env: { WEIR_CONTROL_PLANE: replica.address },
    endpoints: async () => (await api.registry.listInstances(query)).instances,
    get: async (path: string) =>
      (await sendRequestTo({ port }, { path, headers: { host: "orders.weir" } })).body,
  };
}

function isRunning(pid: number): boolean {
  try {
    return !/^State:\tZ/m.test(readFileSync(`/proc/${pid}/status`, "utf8"));
  } catch {
    return false;
  }
}

function registrarOf(parent: number | undefined): number {
  const isRegistrar = (pid: string): boolean => {
    try {
      return (
        readFileSync(`/proc/${pid}/status`, "utf8").includes(`PPid:\t${parent}\n`) &&
        readFileSync(`/proc/${pid}/cmdline`, "utf8").includes("weir._registrar")
      );
    } catch {
      return false;
    }
  };
  return Number(readdirSync("/proc").find(isRegistrar) ?? expect.unreachable());
}

const GUNICORN = "gunicorn wsgi:app -b 127.0.0.1:8000";
const GEVENT = `${GUNICORN.replace("wsgi", "patched")} -k gevent --preload --keep-alive 0`;
const UVICORN = "uvicorn asgi:app --port 8000";

test.each([
  { command: "loop" },
  { command: GEVENT },
  { command: `${GUNICORN.replace("wsgi", "asgi")} -k uvicorn.workers.UvicornWorker` },
  { command: `${GUNICORN} -w 4 --preload --max-requests 1`, reloaded: /(Worker exiting.*){4}/s },
  {
    command: `${UVICORN} --workers 2 --timeout-worker-healthcheck 60`,
    started: /(startup complete.*){2}/s,
  },
])(
  "$command serves until its one instance has drained",
  async ({ command, started, reloaded }) => {
    const { env, get, endpoints } = await startMesh();
    const { app, cwd, port } = await startPython(command, env);
    await app.line(/: registered/);
    if (started) await app.line(started);
    if (reloaded) {
      app.child.kill("SIGHUP");
      await app.line(reloaded);
    }
    await waitUntil(async () => expect(await get("/")).toBe("served"));

    const held = get("/held");
    await app.line(/began .held/);
    app.child.kill("SIGTERM");
    await waitUntil(async () => expect(await endpoints()).toMatchObject([{ state: "draining" }]));
    expect((await sendRequestTo({ port })).body).toBe("served");
    writeFileSync(join(cwd, "release"), "");

    expect([await held, await app.exited, await endpoints()]).toEqual(["served", 0, []]);
    expect(app.stderr.match(/: registered|drain/g)).toEqual([": registered"]);
  },
  TIMEOUT_MS,
);

test.skipIf(!IS_LINUX).each([
  { stopped: "new", signal: "SIGTERM", flags: "" },
  { stopped: "new", signal: "SIGKILL", flags: "--preload" },
  {
    stopped: "new",
    signal: "SIGQUIT",
    flags: process.getuid?.() === 0 ? "--user 65534 --preload" : "",
  },
  { stopped: "old", signal: "SIGTERM", flags: "" },
] as const)(
  "gunicorn keeps its instance after SIGUSR2 when the $stopped master gets $signal",
  async ({ stopped, signal, flags }) => {
    const { env, get, endpoints } = await startMesh();
    const { app } = await startPython(`${GUNICORN} ${flags}`.trim(), env);
    await app.line(/: registered/);
    app.child.kill("SIGUSR2");
    await app.line(/(: registered.*){2}/s);
    const [old, upgraded] = Array.from(
      app.stderr.matchAll(/Listening at: \S+ \((\d+)\)/g),
      ([, pid]) => Number(pid),
    ) as [number, number];
    const [leaving, staying] = stopped === "new" ? [upgraded, old] : [old, upgraded];
    onTestFinished(() => void (isRunning(staying) && process.kill(staying, "SIGKILL")));
    const registrar = registrarOf(leaving);
    await waitUntil(async () => expect(await get("/")).toBe("served"));

    process.kill(leaving, signal);
    do expect(await endpoints()).toMatchObject([{ state: "healthy" }]);
    while (isRunning(registrar));
    expect(await endpoints()).toMatchObject([{ state: "healthy" }]);

    process.kill(staying, "SIGTERM");
    await waitUntil("the last master exits", () => !isRunning(staying));
    expect(await endpoints()).toEqual([]);
  },
  TIMEOUT_MS,
);

test.skipIf(!IS_LINUX)(
  "gunicorn keeps its instance if the old master gets SIGTERM before the new workers have loaded",
  async () => {
    const { env, get, endpoints } = await startMesh();
    const { app, cwd } = await startPython(GUNICORN.replace("wsgi:", "slow:"), env);
    await app.line(/: registered/);
    writeFileSync(join(cwd, "slow"), "");
    app.child.kill("SIGUSR2");
    const [, pid] = await app.line(/Listening at: .*Listening at: \S+ \((\d+)\)/s);
    onTestFinished(() => void (isRunning(Number(pid)) && process.kill(Number(pid), "SIGKILL")));

    app.child.kill("SIGTERM");
    for (let i = 0; i < 50; i++) expect(await get("/")).toBe("served");
    rmSync(join(cwd, "slow"));
    do expect(await endpoints()).toMatchObject([{ state: "healthy" }]);
    while (isRunning(app.child.pid ?? 0));
    expect(await get("/")).toBe("served");
    process.kill(Number(pid), "SIGTERM");
    await waitUntil("the new master exits", () => !isRunning(Number(pid)));
  },
  TIMEOUT_MS,
);

test(
  "under uWSGI, the package names the command that drains the server",
  async () => {
    const { app } = await startPython("embedded", (await startMesh()).env);
    await app.line(/cannot drain, because uWSGI.*weir agent --service orders --port \d+ -- uwsgi/);
  },
  TIMEOUT_MS,
);

test.each([
  { command: GUNICORN, status: 1, output: /cannot register orders.*credentials/ },
  {
    command: `${UVICORN} --limit-max-requests 9`,
    status: 3,
    output: /cannot drain.*weir agent --service orders.*cannot register orders.*credentials/s,
  },
])(
  "$command explains its problems, and fails if it cannot register",
  async ({ command, status, output }) => {
    const { app } = await startPython(command, {
      WEIR_CONTROL_PLANE: `127.0.0.1:${await freePort()}`,
      WEIR_IDENTITY: "missing",
    });
    expect(await app.exited).toBe(status);
    expect(app.stderr).toMatch(output);
  },
  TIMEOUT_MS,
);

const BLOCKING = UVICORN.replace("asgi", "blocking");

test.each([`${GUNICORN} --timeout 0`, BLOCKING])(
  "%s is a last resort while its workers are blocked",
  async (command) => {
    const { env, get, endpoints } = await startMesh();
    const { app, cwd } = await startPython(command, env, "stall_timeout=1, weight=7");
    const hasWeight = (weight: number) =>
      waitUntil(async () => expect(await endpoints()).toMatchObject([{ instance: { weight } }]));
    await app.line(/: registered/);
    await waitUntil(async () => expect(await get("/")).toBe("served"));
    const held = get("/held");
    await hasWeight(0);
    expect(await endpoints()).toMatchObject([{ state: "healthy" }]);
    const queued = get("/");
    writeFileSync(join(cwd, "release"), "");
    expect([await held, await queued]).toEqual(["served", "served"]);
    await hasWeight(7);
    await app.end();
  },
  TIMEOUT_MS,
);

test(
  "a forked child does not keep a killed uvicorn registered",
  async () => {
    const { env, endpoints } = await startMesh();
    const { app, port } = await startPython(BLOCKING, env);
    await app.line(/: registered/);
    await sendRequestTo({ port }, { path: "/fork" });
    app.child.kill("SIGKILL");
    await waitUntil(async () => expect(await endpoints()).toEqual([]));
  },
  TIMEOUT_MS,
);

test(
  "the middleware passes for a FastAPI application, and ignores a test client",
  async () => {
    const { app } = await startPython("tools", {});
    expect([await app.exited, app.stdout, app.stderr]).toEqual([0, "True\nunwrapped\n", ""]);
  },
  TIMEOUT_MS,
);

test(
  "gunicorn replaces a killed registrar, even under gevent and during an outage",
  async (context) => {
    context.skip(!IS_LINUX, "finding the registrar needs /proc");
    const replica = await startReplicaIn(scratchFolder());
    const { app } = await startPython(
      GEVENT,
      { WEIR_CONTROL_PLANE: replica.address },
      "timeout=0, drain_timeout=0",
    );
    await app.line(/: registered/);
    await replica.stop();
    process.kill(registrarOf(app.child.pid), "SIGKILL");
    let attempts = 0;
    const broken = createServer((socket) => {
      attempts++;
      socket.destroy();
    });
    onTestFinished(() => void broken.close());
    broken.listen(Number(replica.address.split(":")[1]), "127.0.0.1");
    await waitUntil("the new registrar tries to register", () => attempts > 0);
    await once(broken.close(), "close");
    await replica.start();
    await app.line(/: registered.*: registered/s);
    expect(await app.end()).toBe(0);
  },
  TIMEOUT_MS,
);

test(
  "the registrar runs as gunicorn's user, and drops foreign and silent connections",
  async (context) => {
    context.skip(!IS_LINUX || process.getuid?.() !== 0, "changing the user needs root on Linux");
    const { address } = await startReplicaIn(scratchFolder());
    const { app } = await startPython(`${GUNICORN} --preload --user 65534 --group 65534`, {
      WEIR_CONTROL_PLANE: address,
    });
    const { app: peers } = await startPython("peers", {});
    await app.line(/: registered/);
    expect(readFileSync(`/proc/${registrarOf(app.child.pid)}/status`, "utf8")).toMatch(
      /Uid:(\t65534){4}\nGid:(\t65534){4}/,
    );
    expect(await app.end()).toBe(0);
    expect(await waitUntil("both connections end", () => peers.exited), peers.stderr).toBe(0);
  },
  TIMEOUT_MS,
);

test(
  "the package renews in memory if it cannot save the identity",
  async () => {
    const [cluster, folder] = [await startSecureCluster(), scratchFolder()];
    await cluster.joinWith(await cluster.token("service", ["default/orders"]), folder);
    rmSync(join(folder, "identity"));
    const key = readFileSync(join(folder, "key.pem"), "utf8");
    const { app } = await startPython("loop", {
      WEIR_CONTROL_PLANE: cluster.address,
      WEIR_IDENTITY: folder,
    });
    await app.line(/kept only in memory/);
    expect(await app.end()).toBe(0);
    expect(app.stderr).not.toMatch(/drain|deregistration/);
    expect(readFileSync(join(folder, "key.pem"), "utf8")).toBe(key);
  },
  TIMEOUT_MS,
);
