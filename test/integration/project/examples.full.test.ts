import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { request } from "node:http";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { markedCodeBlocksIn, repositoryFile } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { buildPackageInto } from "../../support/programs/built-package.ts";
import { runProgramIn, terminalEnvironment } from "../../support/programs/npm.ts";

/** Tests docs/start/adding-a-service.md and the programs in examples/ as real processes, with a real control plane. */

/** Long enough to build and start on a busy machine. */
const BUILD_TIMEOUT_MS = 600_000;

const hasPython = spawnSync("python3", ["--version"]).status === 0;

let folder: string;
let environment: Record<string, string>;
let server: RunningProcess | undefined;
const processes: RunningProcess[] = [];

beforeAll(async () => {
  folder = mkdtempSync(join(tmpdir(), "weir-examples-"));
  cpSync(repositoryFile("examples"), folder, { recursive: true });
  const commands = await buildPackageInto(folder);
  const { PATH = "" } = terminalEnvironment();
  environment = terminalEnvironment({ PATH: `${commands}:${PATH}` });
  const ports = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
  // Settle quickly, because no drain is safe before the server has settled.
  server = start(["weir", "server", ...ports, "--settle-after", "1s"]);
  processes.length = 0;
  const [, controlPlane = ""] = await server.line(/gRPC API +(\S+)/);
  environment["WEIR_CONTROL_PLANE"] = controlPlane;
  environment["WEIR_SERVER"] = controlPlane;
}, BUILD_TIMEOUT_MS);

afterEach(async () => {
  for (const process of processes.splice(0).reverse()) await process.end("SIGKILL");
});

afterAll(async () => {
  await server?.end("SIGKILL");
  rmSync(folder, { recursive: true, force: true });
});

/** Starts a command in its own process group, so that a shell's children are terminated with it. */
function start(command: readonly string[], env: Record<string, string> = {}, below = "") {
  const [program = "", ...args] = command;
  const cwd = join(folder, below);
  const options = { cwd, env: { ...environment, ...env }, detached: true };
  const process = new RunningProcess(program, args, options);
  processes.push(process);
  return process;
}

/** Environment variables that make an agent listen on free ports. */
const AGENT = { WEIR_LISTEN: "127.0.0.1:0", WEIR_ADMIN: "127.0.0.1:0" };

/** Runs a shell snippet of docs/start/adding-a-service.md, with port 8080 replaced by `port`. */
function startDocumented(name: string, port: number, below = ""): RunningProcess {
  const lines = markedCodeBlocksIn("docs/start/adding-a-service.md", "run").get(name);
  if (lines === undefined)
    throw new Error(`docs/start/adding-a-service.md has no <!-- run: ${name} -->`);
  const state = { WEIR_STATE_DIR: join(folder, "state", name) };
  return start(["sh", "-c", lines.replaceAll("8080", String(port))], { ...AGENT, ...state }, below);
}

async function endpointsOf(service: string): Promise<readonly { readonly state: string }[]> {
  const text = await runProgramIn(
    folder,
    "weir",
    ["endpoints", service, "-o", "json"],
    environment,
  );
  return JSON.parse(text).endpoints;
}

async function waitUntilJoined(service: string, count = 1): Promise<void> {
  await waitUntil(`${count} healthy of ${service}`, async () => {
    const endpoints = await endpointsOf(service);
    return endpoints.filter(({ state }) => state === "healthy").length === count;
  });
}

async function waitUntilLeft(service: string): Promise<void> {
  await waitUntil(`nothing left of ${service}`, async () => {
    return (await endpointsOf(service).catch(() => [])).length === 0;
  });
}

/** Sends one GET request to `service` through an agent. @returns the status and the body */
function askThrough(agent: string, service: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const headers = { host: `${service}.weir` };
    const call = request(`http://${agent}/`, { headers }, async (answer) => {
      let body = "";
      for await (const part of answer.setEncoding("utf8")) body += part;
      resolve(`${answer.statusCode} ${body}`);
    });
    call.on("error", reject).end();
  });
}

async function addressOf(agent: RunningProcess): Promise<string> {
  const [, address = ""] = await agent.line(/requests to services +http:\/\/(\S+)/);
  return address;
}

test.skipIf(!hasPython)(
  "the documented one-line command adds any program to the mesh",
  async () => {
    const agent = startDocumented("any-program", await freePort(), "python");
    const address = await addressOf(agent);
    await waitUntilJoined("hello");
    expect(await askThrough(address, "hello")).toMatch(/^200 [\s\S]*app\.py/);
    await agent.end();
    await waitUntilLeft("hello");
  },
);

test.skipIf(!hasPython)(
  "a plain Python service joins the mesh through two lines of agent YAML",
  async () => {
    const port = await freePort();
    start(["python3", "app.py"], { PORT: String(port) }, "python");
    const path = join(folder, "python", "agent.yaml");
    writeFileSync(path, readFileSync(path, "utf8").replace("8080", String(port)));
    const agent = startDocumented("python", port, "python");
    const address = await addressOf(agent);
    await waitUntilJoined("greetings");
    expect(await askThrough(address, "greetings")).toBe("200 greetings from Python\n");
    await agent.end();
    await waitUntilLeft("greetings");
  },
);

test.skipIf(!hasPython)(
  "a Python service joins through weir register, and any agent can send requests to it",
  async () => {
    const port = await freePort();
    const app = start(["python3", "app.py"], { PORT: String(port) }, "python");
    const agent = start(["weir", "agent"], {
      ...AGENT,
      WEIR_STATE_DIR: join(folder, "state", "b"),
    });
    const address = await addressOf(agent);
    const registered = startDocumented("register", port);
    await waitUntilJoined("greetings");
    await waitUntil("the Python service listens", async () => {
      return (await askThrough(address, "greetings")) === "200 greetings from Python\n";
    });
    await registered.end();
    await waitUntilLeft("greetings");
    await app.end();
  },
);

test("the Node example joins the mesh with three lines of code, and deregisters on SIGTERM", async () => {
  const [one] = [1, 2].map(() => start(["node", "service.mjs"], {}, "node"));
  await waitUntilJoined("hello", 2);
  const client = start(["node", "client.mjs"], {}, "node");
  expect([await client.exited, client.stdout]).toEqual([0, "hello from Node\n"]);
  expect(await one?.end()).toBe(0);
  await waitUntilJoined("hello", 1);
});

test("the gRPC example joins the mesh with three lines of code, and a client's calls are balanced", async () => {
  const servers = [1, 2].map(() => start(["node", "server.mjs"], {}, "grpc"));
  await waitUntilJoined("orders", 2);
  const client = start(["node", "client.mjs"], {}, "grpc");
  expect([await client.exited, client.stderr]).toEqual([0, ""]);
  const lines = client.stdout.trim().split("\n");
  expect(lines.map((line) => line.split(" ")[1])).toEqual(["1", "2", "3", "4", "5", "6", "7", "8"]);
  const pids = new Set(lines.map((line) => Number(line.split(" ").at(-1))));
  for (const pid of pids) expect(servers.map(({ child }) => child.pid)).toContain(pid);
  expect(await servers[0]?.end()).toBe(0);
  await waitUntilJoined("orders", 1);
});

test("the file excerpts in docs/start/adding-a-service.md match the files", () => {
  const shown = markedCodeBlocksIn("docs/start/adding-a-service.md", "file");
  expect(shown.size).toBe(5);
  for (const [name, code] of shown) {
    const [path = ""] = name.split("#");
    const file = readFileSync(repositoryFile(path), "utf8").split("\n");
    for (const line of code.trimEnd().split("\n")) expect(file).toContain(line);
    expect(code.trimEnd().split("\n").length).toBeLessThanOrEqual(3);
  }
});
