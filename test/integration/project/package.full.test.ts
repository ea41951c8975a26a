import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Server } from "node:http";
import type { AddressInfo } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, beforeAll, expect, test } from "vitest";
import { fetchDashboardFiles } from "../../support/control-plane/dashboard-files.ts";
import { markedCodeBlocksIn, repositoryFile } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { runProgramIn, terminalEnvironment } from "../../support/programs/npm.ts";

/** Tests the package as users get it: packed, installed in an empty folder, and run from there. */

/** Long enough to compile, pack and install fifty packages on a busy machine. */
const INSTALL_TIMEOUT_MS = 600_000;

/** A script that imports the package, and prints the code and message of any error. */
const IMPORT = 'import("weir-mesh").catch(({ code, message }) => console.log(code, message))';

/** A preload module that makes Node report an unsupported old version. */
const OLD_NODE =
  'data:text/javascript,Object.defineProperty(process,"versions",{value:{...process.versions,node:"26.14.0"}})';

/** Pinned, so that an upstream release cannot break the build. */
const OTHER_PACKAGES = [
  "esbuild@0.28.2",
  "rolldown@1.6.0",
  "axios@1.23.0",
  "got@16.3.2",
  "jest@30.5.2",
];

let root: string;
let folder: string;
let packed: readonly { readonly path: string }[];
let weir: string;
let server: RunningProcess | undefined;
let controlPlane: string;
const processes: RunningProcess[] = [];
const applications: Server[] = [];

function start(args: readonly string[], env: Record<string, string> = {}): RunningProcess {
  const process = new RunningProcess(weir, args, { cwd: folder, env: terminalEnvironment(env) });
  processes.push(process);
  return process;
}

async function startApplication(name: string): Promise<number> {
  const application = createServer((_, response) => response.end(`hello from ${name}\n`));
  applications.push(application);
  await new Promise<void>((resolve) => application.listen(0, "127.0.0.1", resolve));
  return (application.address() as AddressInfo).port;
}

beforeAll(async () => {
  root = mkdtempSync(join(tmpdir(), "weir-package-"));
  folder = join(root, "app");
  mkdirSync(folder);
  const report = await runProgramIn(repositoryFile("."), "npm", [
    ...["pack", "--json", "--silent", "--pack-destination", root],
  ]);
  const [tarball] = JSON.parse(report.slice(report.indexOf("[")));
  packed = tarball.files;
  writeFileSync(join(folder, "package.json"), '{ "private": true }\n');
  const quiet = ["--prefer-offline", "--no-audit", "--no-fund"];
  await runProgramIn(folder, "npm", [
    "install",
    ...quiet,
    join(root, tarball.filename),
    ...OTHER_PACKAGES,
  ]);
  weir = join(folder, "node_modules", ".bin", "weir");
  server = start(["server", "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"]);
  const [, address = ""] = await server.line(/gRPC API +(\S+)/);
  controlPlane = address;
  for (const name of ["one", "two"]) {
    const port = await startApplication(name);
    const to = ["register", "hello", `127.0.0.1:${port}`, "--server", controlPlane];
    // Round robin guarantees that the example's eight requests reach both instances.
    await start([...to, "--policy", "round_robin"]).line(/./);
  }
}, INSTALL_TIMEOUT_MS);

afterAll(async () => {
  for (const process of processes.reverse()) await process.end("SIGKILL");
  for (const application of applications) {
    application.closeAllConnections();
    application.close();
  }
  rmSync(root, { recursive: true, force: true });
});

/** Runs `node FILE` in the installation folder. @returns its output. */
async function node(file: string): Promise<string> {
  const env = terminalEnvironment({ WEIR_CONTROL_PLANE: controlPlane });
  return await runProgramIn(folder, process.execPath, [file], env);
}

function example(name: string, page = "docs/tasks/library.md"): string {
  const code = markedCodeBlocksIn(page, "example").get(name);
  if (code === undefined) throw new Error(`${page} has no <!-- example: ${name} -->`);
  return code;
}

test("the package contains the runtime files, declarations and source maps, and no tests", () => {
  const paths = packed.map(({ path }) => path);
  expect(paths).toEqual(
    expect.arrayContaining([
      "LICENSE",
      "README.md",
      "dist/apps/library/main.js",
      "dist/apps/library/main.d.ts",
      "dist/apps/library/main.js.map",
      "dist/dashboard/index.html",
      "dist/dashboard/main.js",
      "dist/gen/weir.binpb",
      "proto/weir/v1/registry.proto",
      "scripts/weir.mjs",
    ]),
  );
  expect(paths.filter((path) => /[.]test[.]|^(src|test|bench)\//.test(path))).toEqual([]);
});

test("npx weir runs from the installed package", async () => {
  expect(await runProgramIn(folder, "npx", ["--no-install", "weir", "version"])).toMatch(
    /^weir \d+\.\d+\.\d+ \(Node v[\d.]+\) commit \S+\n$/,
  );
});

test("the installed server lists registered instances, and supports gRPC reflection", async () => {
  const ask = ["endpoints", "hello", "-o", "json", "--server", controlPlane];
  const { endpoints } = JSON.parse(await runProgramIn(folder, weir, ask));
  expect(endpoints).toHaveLength(2);
  const list = ["curl", "--protocol", "grpc", "--http2-prior-knowledge", "--list-methods"];
  const buf = repositoryFile("node_modules/.bin/buf");
  expect(await runProgramIn(folder, buf, [...list, `http://${controlPlane}`])).toContain(
    "weir.v1.RegistryService/Register",
  );
});

test("the installed server serves its dashboard, including the browser packages", async () => {
  const [, url = ""] = (await server?.line(/dashboard +(\S+)\//)) ?? [];
  const files = await fetchDashboardFiles(url);
  expect(Object.keys(files)).toContain("/dashboard/packages/preact.js");
  expect(new Set(Object.values(files))).toEqual(new Set([200]));
});

test("the first example of docs/tasks/library.md balances over both instances, in JavaScript", async () => {
  writeFileSync(join(folder, "library.mjs"), example("library.mjs"));
  const printed = await node("library.mjs");
  expect(printed).toContain("hello from one");
  expect(printed).toContain("hello from two");
});

test("the first example of docs/tasks/library.md compiles in a strict TypeScript project, and runs", async () => {
  writeFileSync(join(folder, "library.ts"), example("library.ts"));
  const compilerOptions = {
    module: "NodeNext",
    target: "ES2022",
    strict: true,
    exactOptionalPropertyTypes: true,
    // A project that passes this check also passes with `skipLibCheck`.
    skipLibCheck: false,
    outDir: "out",
  };
  const project = { compilerOptions, files: ["library.ts"] };
  writeFileSync(join(folder, "tsconfig.json"), JSON.stringify(project));
  writeFileSync(join(folder, "package.json"), '{ "private": true, "type": "module" }\n');
  await runProgramIn(folder, repositoryFile("node_modules/.bin/tsc"), ["-p", "."]);
  expect(await node("out/library.js")).toContain("hello from");
});

test("axios and got reach a service as the reference shows", async () => {
  writeFileSync(join(folder, "clients.mjs"), example("clients.mjs", "docs/reference/library.md"));
  expect((await node("clients.mjs")).match(/hello from/g)).toHaveLength(2);
});

test("under Jest, whose tests run in another realm, a failed request rejects with its MeshError", async () => {
  writeFileSync(
    join(folder, "mesh.test.mjs"),
    `import { Mesh, MeshError } from "weir-mesh";
    test("fetch", async () => {
      const mesh = await Mesh.connect();
      const [text, error] = await Promise.all([
        mesh.fetch("http://hello.weir/").then((response) => response.text(), String),
        mesh.fetch("http://missing.weir/").catch((error) => error),
      ]);
      await mesh.close();
      expect(text).toContain("hello from");
      expect(error).toBeInstanceOf(MeshError);
    }, 60_000);`,
  );
  const jest = ["node_modules/jest/bin/jest.js", "--json", "--no-cache", "mesh.test.mjs"];
  const env = terminalEnvironment({
    WEIR_CONTROL_PLANE: controlPlane,
    NODE_OPTIONS: "--experimental-vm-modules",
  });
  expect(await runProgramIn(folder, process.execPath, jest, env)).toContain('"numPassedTests":1');
});

test.each([
  ["esbuild", "mjs"],
  ["esbuild", "cjs"],
  ["rolldown", "mjs"],
  ["rolldown", "cjs"],
])(
  "the manual's %s command writes an app.%s that runs without node_modules",
  async (bundler, extension) => {
    // CommonJS has no top-level await.
    const [imports, ...body] = example("library.mjs").split("\n");
    writeFileSync(join(folder, "app.js"), `${imports}\n(async () => {${body.join("\n")}})();`);
    const output = `dist/app.${extension}`;
    const command = example("bundle.sh")
      .split("\n")
      .find((line) => line.includes(bundler) && line.includes(output));
    rmSync(join(folder, "dist"), { recursive: true, force: true });
    await runProgramIn(folder, "bash", ["-c", command ?? "false"]);
    const moved = join(scratchFolder(), output);
    cpSync(join(folder, output), moved);
    expect(await node(moved)).toContain("hello from two");
  },
);

test("the manual's app.mjs starts and stops outside a cluster, as in pm2's fork mode", async () => {
  // The example's shutdown needs only the HTTP server that Express creates.
  const express = `import { createServer } from "node:http";
    const express = () => Object.assign(createServer(), { post() {} });`;
  const code = example("app.mjs").replace('import express from "express";', express);
  writeFileSync(join(folder, "app.mjs"), `${code}\nconsole.log("started");`);
  const env = terminalEnvironment({
    WEIR_CONTROL_PLANE: controlPlane,
    PORT: `${await freePort()}`,
    pm_id: "0",
  });
  const app = new RunningProcess(process.execPath, ["app.mjs"], { cwd: folder, env });
  await app.line(/started/);
  expect(await app.end("SIGINT"), app.stderr).toBe(0);
});

test("importing the package in an unsupported Node version fails with a clear message", async () => {
  const said = await runProgramIn(folder, process.execPath, ["--import", OLD_NODE, "-e", IMPORT]);
  expect(said).toMatch(
    /^NODE_TOO_OLD weir-mesh needs Node 26\.15 or newer, but this is 26\.14\.0: /,
  );
});

test("an outdated Node installed on this machine gets a clear version error", async () => {
  const candidates = ["/usr/bin/node", "/usr/local/bin/node"].filter((path) => existsSync(path));
  for (const candidate of candidates) {
    const version = await runProgramIn(folder, candidate, ["-p", "process.versions.node"]);
    if (Number.parseInt(version, 10) >= 26) continue;
    expect(await runProgramIn(folder, candidate, ["-e", IMPORT])).toMatch(
      /^NODE_TOO_OLD weir-mesh needs/,
    );
    await expect(runProgramIn(folder, candidate, [weir, "version"])).rejects.toThrow(
      "needs Node 26.15",
    );
  }
});
