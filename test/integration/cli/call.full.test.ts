import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { beforeAll, expect, test } from "vitest";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

/** Tests `weir call` against a real gRPC server: Weir's control plane, registered as a service. */

const ANY_PORT = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0", "--settle-after", "0s"];

let folder: string;
let address: string;
let guarded: string;

async function startServer(...flags: string[]): Promise<string> {
  const server = new WeirProcess(["server", ...ANY_PORT, ...flags]);
  const [, listens = ""] = await server.line(/gRPC API +(\S+)/);
  return listens;
}

async function weir(...args: string[]): Promise<{ exit: number | string; weir: WeirProcess }> {
  const process = new WeirProcess(args, { env: { WEIR_SERVER: address } });
  return { exit: await process.exited, weir: process };
}

async function register(service: string, target: string): Promise<void> {
  const { exit, weir: process } = await weir(
    "register",
    service,
    target,
    "--once",
    "--lease",
    "5m",
  );
  expect([exit, process.stderr]).toEqual([0, ""]);
}

beforeAll(async () => {
  folder = scratchFolder();
  address = await startServer("--replica-id", "first");
  await register("plane", address);
  // Register a dead instance. Calls to its closed port must go to the live instance instead.
  await register("plane", "127.0.0.1:9");
  const tokens = join(folder, "tokens");
  writeFileSync(tokens, "tester:0123456789abcdef0123456789abcdef\n");
  guarded = await startServer("--token-file", tokens);
  await register("guarded", guarded);
});

test("weir call finds a method by reflection, and avoids a dead instance", async () => {
  for (let i = 0; i < 4; i++) {
    const { exit, weir: process } = await weir("call", "plane", "GetStatus");
    expect([exit, process.stderr]).toEqual([0, ""]);
    expect(JSON.parse(process.stdout)).toMatchObject({ replicaId: "first", serviceCount: 2 });
  }
});

test("weir call --proto prints the same JSON as a call that uses reflection", async () => {
  const proto = repositoryFile("proto/weir/v1/registry.proto");
  const request = '{"service": "plane", "metadata": {}, "pageSize": 1}';
  const asked = ["call", "plane", "weir.v1.RegistryService/ListInstances", request];
  const reflected = await weir(...asked);
  const written = await weir(...asked, "--proto", proto);
  expect([written.exit, written.weir.stderr]).toEqual([0, ""]);
  const [first, second] = [reflected, written].map(({ weir: process }) => {
    const [{ instance, state }] = JSON.parse(process.stdout).instances;
    return { instance, state };
  });
  expect(first).toMatchObject({ instance: { lease: "300s" }, state: "ENDPOINT_STATE_HEALTHY" });
  expect(second).toEqual(first);
});

test("weir call prints stream messages as they arrive, until the deadline", async () => {
  const { exit, weir: process } = await weir(
    ...["call", "plane", "grpc.health.v1.Health/Watch", "-o", "json", "--timeout", "10s"],
  );
  expect(process.stdout).toBe('{"status":"SERVING"}\n');
  expect(process.stderr).toMatch(/DEADLINE_EXCEEDED/);
  expect(exit).toBe(7);
});

test("Ctrl-C ends a weir call stream and disconnects cleanly from the control plane", async () => {
  const watching = new WeirProcess(["call", "plane", "Health/Watch", "--server", address]);
  await watching.line(/SERVING/);
  expect(await watching.end("SIGINT")).toBe(130);
  const agents = await weir("agents", "-o", "json");
  expect(JSON.parse(agents.weir.stdout).agents).toEqual([]);
});

test("weir call -H sends metadata to the service", async () => {
  const without = await weir("call", "guarded", "GetStatus", "--proto", adminProto());
  expect([without.exit, without.weir.stderr]).toEqual([
    5,
    expect.stringMatching(/UNAUTHENTICATED/),
  ]);
  const token = "authorization: Bearer 0123456789abcdef0123456789abcdef";
  const withToken = await weir(
    "call",
    "guarded",
    "GetStatus",
    "--proto",
    adminProto(),
    "-H",
    token,
  );
  expect([withToken.exit, withToken.weir.stderr]).toEqual([0, ""]);
});

function adminProto(): string {
  return repositoryFile("proto/weir/v1/admin.proto");
}

test.each([
  { args: ["plane", "GetStatuss"], exit: 2, says: "weir.v1.AdminService/GetStatus" },
  { args: ["plane", "Renew", '{"lease": []}'], exit: 2, says: '"lease" is unknown' },
  { args: ["plane", "Drain", '{"deadline": "1h"}'], exit: 2, says: "INVALID_ARGUMENT" },
  { args: ["nobody", "Get"], exit: 3, says: "nobody" },
  { args: ["plane", "Get", "--server", "127.0.0.1:9"], exit: 4, says: "127.0.0.1:9" },
])("weir call $args exits with $exit and prints $says", async ({ args, exit, says }) => {
  const found = await weir("call", ...args);
  expect(found.weir.stderr).toContain(says);
  expect(found.exit).toBe(exit);
});
