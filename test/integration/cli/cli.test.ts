import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { beforeAll, describe, expect, test } from "vitest";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { aRegisterInput } from "../../support/control-plane/control-plane.ts";
import { freeAddress } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

/** Tests the command line with real processes against a real control plane. */
let directory: string;
let server: WeirProcess;
let address: string;

function start(...args: string[]): WeirProcess {
  return new WeirProcess(args, { cwd: directory, env: { WEIR_SERVER: address ?? "" } });
}

async function run(...args: string[]): Promise<{ exit: number | string; weir: WeirProcess }> {
  const weir = start(...args);
  return { exit: await weir.exited, weir };
}

const ANY_PORT = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];

beforeAll(async () => {
  directory = scratchFolder();
  server = new WeirProcess(["server", ...ANY_PORT, "--settle-after", "0s"], { cwd: directory });
  [, address = ""] = await server.line(/gRPC API +(\S+)/);
});

test("the CLI can register, list, drain, undrain and evict an instance", async () => {
  const registered = await run("register", "orders", "127.0.0.1:8081", "--id", "o-1", "--once");
  expect(registered.exit).toBe(0);

  const listed = await run("endpoints", "orders", "-o", "json");
  expect(JSON.parse(listed.weir.stdout)).toMatchObject({
    endpoints: [{ id: "o-1", address: "127.0.0.1:8081", state: "healthy" }],
  });

  const drained = await run("drain", "orders", "o-1", "-o", "json");
  expect(drained.exit).toBe(0);
  expect(JSON.parse(drained.weir.stdout)).toMatchObject({ outcome: "SAFE", pending: [] });
  expect((await run("endpoints", "orders")).weir.stdout).toContain("draining");

  expect((await run("undrain", "orders", "o-1")).exit).toBe(0);
  expect((await run("evict", "orders", "o-1")).exit).toBe(0);
  expect((await run("evict", "orders", "o-1")).exit).toBe(3);
});

test("CLI commands exit with 3 for an unknown service, and with 2 for an invalid name", async () => {
  expect((await run("endpoints", "nobody")).exit).toBe(3);
  expect((await run("drain", "nobody", "n-1")).exit).toBe(3);
  const { exit, weir } = await run("register", "Bad_Name", "127.0.0.1:8081", "--once");
  expect(exit).toBe(2);
  expect(weir.stderr).toContain("instance.service");
});

test("weir register keeps running, and deregisters its instance on exit", async () => {
  const registering = start("register", "carts", "127.0.0.1:8082", "--lease", "3s");
  await registering.line(/registered default\/carts/);
  expect((await run("endpoints", "carts")).weir.stdout).toContain("127.0.0.1:8082");
  expect(await registering.end("SIGINT")).toBe(130);
  expect((await run("endpoints", "carts")).weir.stdout).not.toContain("127.0.0.1:8082");
});

test("a second weir register with the same id makes the first exit instead of re-registering", async () => {
  const first = start("register", "twins", "127.0.0.1:8083", "--id", "t-1", "--lease", "3s");
  await first.line(/registered/);
  const second = start("register", "twins", "127.0.0.1:8084", "--id", "t-1", "--lease", "3s");
  await second.line(/registered/);
  expect(await first.exited).toBe(6);
  expect(first.stderr).toContain("--id");
  expect((await run("endpoints", "twins")).weir.stdout).toContain("127.0.0.1:8084");
});

test("weir watch prints added, changed and removed instances with reasons, and does not delay drains", async () => {
  const watching = start("watch", "films");
  await watching.line(/watching through replica/);
  await run("register", "films", "127.0.0.1:8085", "--id", "f-1", "--once");
  await watching.line(/^\+ .* default\/films f-1 127\.0\.0\.1:8085 healthy/m);
  expect((await run("drain", "films", "f-1")).exit).toBe(0);
  await watching.line(/^~ .* f-1 .*healthy -> draining/m);
  await run("evict", "films", "f-1");
  await watching.line(/^- .* f-1 .*evicted/m);
  const agents = await run("agents", "-o", "json");
  expect(JSON.parse(agents.weir.stdout)).toMatchObject({
    agents: [{ role: "observer", state: "SYNCED" }],
  });
  expect(await watching.end("SIGINT")).toBe(130);
});

test("weir watch --all reconnects after the control plane restarts", async () => {
  const state = ["--state-dir", join(directory, "restarted"), "--settle-after", "0s"];
  const listen = await freeAddress();
  const args = ["server", "--listen", listen, "--admin", "127.0.0.1:0", ...state];
  const first = new WeirProcess(args);
  await first.line(/gRPC API/);
  const watching = start("watch", "--all", "--server", listen);
  await watching.line(/watching/);
  await first.end("SIGTERM");
  await watching.line(/connecting again/);
  const second = new WeirProcess(args);
  await second.line(/gRPC API/);
  await watching.line(/watching(.|\n)*watching/);
});

test("weir services shows the protocols of instance ports, even without service defaults", async () => {
  const api = connectApi(address ?? "");
  for (const [i, protocol] of (["tcp", "grpc", "grpc"] as const).entries()) {
    const { instance } = aRegisterInput({
      service: "mixed",
      id: `m-${i}`,
      ports: [{ name: "main", port: 80, protocol }],
    });
    await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
  }
  api.close();
  expect((await run("services")).weir.stdout).toMatch(/mixed +grpc,tcp /);
  expect(JSON.parse((await run("services", "-o", "json")).weir.stdout).services).toContainEqual(
    expect.objectContaining({ name: "mixed", protocol: "grpc", portProtocols: ["grpc", "tcp"] }),
  );
});

test("weir health reports a healthy control plane", async () => {
  const { exit, weir } = await run("health");
  expect(weir.stdout).toContain("settled");
  expect(exit).toBe(0);
});

test("a command exits with 4 and gives advice if the server is unreachable", async () => {
  const { exit, weir } = await run("services", "--server", "127.0.0.1:9");
  expect(exit).toBe(4);
  expect(weir.stderr).toMatch(/cannot reach .*127\.0\.0\.1:9 \(connection refused\).*weir server/);
});

describe("a server that cannot start", () => {
  test.each([
    { args: ["--listen", "nowhere"], exit: 64, says: "listen" },
    { args: ["--listen", "0.0.0.0:0"], exit: 64, says: "--insecure" },
    { args: ["--settle-after", "soon"], exit: 64, says: "soon" },
    { args: ["--lisen", "127.0.0.1:0"], exit: 2, says: "Did you mean --listen?" },
  ])("weir server $args exits with $exit and prints $says", async ({ args, exit, says }) => {
    const found = await run("server", ...args);
    expect(found.weir.stderr).toContain(says);
    expect(found.exit).toBe(exit);
  });

  test("weir server's startup error names the port that is in use", async () => {
    const { exit, weir } = await run("server", "--listen", address, "--admin", "127.0.0.1:0");
    expect(weir.stderr).toContain(address);
    expect(weir.stderr).toMatch(/in use/);
    expect(exit).toBe(1);
  });

  test("weir server's startup error names an unusable state directory", async () => {
    const file = join(directory, "a-file");
    await writeFile(file, "");
    const { exit, weir } = await run("server", ...ANY_PORT, "--state-dir", file);
    expect(weir.stderr).toContain(file);
    expect(exit).toBe(1);
  });
});

test("weir config shows the source of each setting", async () => {
  const { exit, weir } = await run("config", "server", "--listen", "127.0.0.1:1");
  expect(weir.stdout).toMatch(/listen +127\.0\.0\.1:1 +--listen/);
  expect(weir.stdout).toMatch(/admin +127\.0\.0\.1:7401 +default/);
  expect(exit).toBe(0);
});

test.each(["server", "agent"])(
  "weir config %s shows every setting's source, and hides the token's value",
  async (program) => {
    const env = { WEIR_TOKEN: "s3cret-s3cret-s3cret", WEIR_ADMIN: "127.0.0.1:2" };
    const weir = new WeirProcess(["config", program, "--listen", "127.0.0.1:1"], {
      env,
      cwd: directory,
    });
    expect(await weir.exited).toBe(0);
    expect(weir.stdout).toMatch(/^token +\(set, not shown\) +WEIR_TOKEN$/m);
    expect(weir.stdout).toMatch(/^admin +127\.0\.0\.1:2 +WEIR_ADMIN$/m);
    expect(weir.stdout + weir.stderr).not.toContain("s3cret");
    const [, ...rows] = weir.stdout.trimEnd().split("\n");
    expect(rows.filter((row) => !/^\S+ +.+ {2}\S+$/.test(row))).toEqual([]);
  },
);

test("the installed command forwards signals and preserves exit codes", async () => {
  const script = fileURLToPath(new URL("../../../scripts/weir.mjs", import.meta.url));
  const weir = new WeirProcess(["server", ...ANY_PORT], { cwd: directory, script });
  await weir.line(/gRPC API/);
  expect(await weir.end("SIGTERM")).toBe(0);
  const failing = new WeirProcess(["drain", "orders"], { script });
  expect(await failing.exited).toBe(2);
});
