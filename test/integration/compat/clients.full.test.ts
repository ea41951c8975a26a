import { spawnSync } from "node:child_process";
import { cpSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, afterEach, beforeAll, expect, test } from "vitest";
import { fencesIn, repositoryFile } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { runIn, terminalEnvironment } from "../../support/programs/npm.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { ask } from "../../support/proxy/http-client.ts";

/** docs/tasks/clients.md: each language's own program, built as the page says, against a real control plane. */

/** The first build of a language fetches its packages. */
const BUILD_TIMEOUT_MS = 600_000;

const LANGUAGES = [
  { language: "python", name: "Python", tools: ["python3 -m pip --version"] },
  { language: "go", name: "Go", tools: ["go version"] },
  { language: "java", name: "Java", tools: ["java -version", "mvn --version"] },
].map((entry) => ({
  ...entry,
  isInstalled: entry.tools.every((tool) => spawnSync("sh", ["-c", tool]).status === 0),
}));

const processes: RunningProcess[] = [];
let folder: string;

beforeAll(() => {
  folder = mkdtempSync(join(tmpdir(), "weir-clients-"));
  cpSync(repositoryFile("proto"), join(folder, "proto"), { recursive: true });
  cpSync(repositoryFile("examples/clients"), join(folder, "examples/clients"), { recursive: true });
});

afterEach(async () => {
  for (const process of processes.splice(0).reverse()) await process.end("SIGKILL");
});

afterAll(() => rmSync(folder, { recursive: true, force: true }));

function kept<Process extends RunningProcess>(process: Process): Process {
  processes.push(process);
  return process;
}

/** Without a state directory: what a server knew ends with it. */
async function startServer(listen: string): Promise<{ server: WeirProcess; address: string }> {
  const ports = ["--listen", listen, "--admin", "127.0.0.1:0", "--settle-after", "1s"];
  const server = kept(new WeirProcess(["server", ...ports]));
  const [, address = ""] = await server.line(/gRPC API +(\S+)/);
  return { server, address };
}

async function startAgent(controlPlane: string): Promise<number> {
  const ports = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
  const state = ["--state-dir", mkdtempSync(join(folder, "agent-"))];
  const flags = ["--control-plane", controlPlane, ...ports, ...state];
  const agent = kept(new WeirProcess(["agent", ...flags]));
  const [, port = ""] = await agent.line(/requests to services +http:\/\/\S+:(\d+)/);
  return Number(port);
}

async function idsAt(address: string): Promise<string[]> {
  const args = ["endpoints", "greetings", "-o", "json", "--server", address];
  const weir = kept(new WeirProcess(args));
  if ((await weir.exited) !== 0) return [];
  const { endpoints } = JSON.parse(weir.stdout) as { endpoints: { id: string }[] };
  return endpoints.map(({ id }) => id).sort();
}

function known(address: string, ...ids: string[]): Promise<unknown> {
  const wanted = ids.sort().join();
  return waitUntil(`the instances are ${wanted}`, async () => {
    return (await idsAt(address)).join() === wanted;
  });
}

/** Asks through the agent, one request after another, until it is told to stop. @returns what was not answered well. */
function askOnAndOn(port: number, wanted: string): () => Promise<string[]> {
  const failures: string[] = [];
  let isStopped = false;
  const asked = (async () => {
    while (!isStopped) {
      const { status, body } = await ask({ port }, { headers: { host: "greetings.weir" } });
      if (status !== 200 || body !== wanted) failures.push(`${status} ${body}`);
    }
  })();
  return async () => {
    isStopped = true;
    await asked;
    return failures;
  };
}

for (const { language, name, isInstalled } of LANGUAGES) {
  test.skipIf(!isInstalled)(
    `a client in ${name} comes back to a server that forgot it, drains on SIGTERM, and does not fight`,
    async () => {
      const cwd = join(folder, "examples/clients", language);
      const packages = join(folder, "packages");
      const environment = terminalEnvironment({ PIP_TARGET: packages, PYTHONPATH: packages });
      const lines =
        fencesIn("docs/tasks/clients.md", "run").get(language)?.trimEnd().split("\n") ?? [];
      const start = lines.pop();
      for (const line of lines) await runIn(cwd, "sh", ["-c", line], environment);

      const first = await startServer("127.0.0.1:0");
      const { address } = first;
      const startClient = (port: number) => {
        const env = { ...environment, WEIR_CONTROL_PLANE: address, PORT: String(port) };
        return kept(new RunningProcess("sh", ["-c", `exec ${start}`], { cwd, env }));
      };
      const [one, two] = [await freePort(), await freePort()];
      const leaving = startClient(one);
      const staying = startClient(two);
      const ids = [`greetings-${one}`, `greetings-${two}`];
      await known(address, ...ids);

      await first.server.end("SIGKILL");
      await startServer(address);
      await known(address, ...ids);

      const agent = await startAgent(address);
      const stop = askOnAndOn(agent, `greetings from ${name}\n`);
      // Java's machine says by which signal it ended.
      expect(await leaving.end("SIGTERM")).toBe(language === "java" ? 143 : 0);
      await known(address, `greetings-${two}`);
      expect(await stop()).toEqual([]);

      const id = `greetings-${two}`;
      const twin = ["register", "greetings", "127.0.0.1:9", "--id", id, "--server", address];
      const taking = kept(new WeirProcess(twin));
      await taking.line(/registered/);
      await staying.line(/another process/);
      await staying.end("SIGTERM");
      expect(await idsAt(address)).toEqual([id]);
    },
    BUILD_TIMEOUT_MS,
  );
}

test.each([
  { page: "docs/tasks/clients.md", count: LANGUAGES.length },
  { page: "docs/tasks/xds.md", count: LANGUAGES.length + 1 },
])("what $page shows of a file is in that file", ({ page, count }) => {
  const shown = fencesIn(page, "file");
  expect([...shown.keys()]).toHaveLength(count);
  const withoutIndentation = (text: string) => text.replaceAll(/^\s+/gm, "");
  for (const [path, code] of shown) {
    const file = withoutIndentation(readFileSync(repositoryFile(path), "utf8"));
    expect(file).toContain(withoutIndentation(code));
  }
});
