import { mkdirSync, readdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freeAddress } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aTerminal } from "../../support/programs/commands.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { startNatsServer } from "../../support/replication/nats-bus.ts";

/** A server that is started in `cwd`, and an operator's terminal for it. */
async function aServer(cwd: string, listen: string, flags: string[] = []) {
  const args = ["server", "--listen", listen, "--admin=127.0.0.1:0", "--settle-after=0s", ...flags];
  const process = new WeirProcess(args, { cwd });
  const terminal = aTerminal();
  [, terminal.address = ""] = await process.line(/gRPC API +(\S+)/);
  return {
    ...terminal,
    process,
    applyRoute(name: string) {
      const spec = { rules: [{ backends: [{ service: name }] }] };
      terminal.write("route.yaml", JSON.stringify({ kind: "Route", name, spec }));
      return terminal.run("apply -f route.yaml");
    },
    routes: async () => (await terminal.run("get route")).out.match(/\broute-\w+/g) ?? undefined,
  };
}

/** A working directory in which no state directory can be created. Permissions would not stop root. */
function anUnwritableFolder(): string {
  const folder = scratchFolder();
  writeFileSync(join(folder, ".weir"), "");
  return folder;
}

test("servers that share a working directory each find their own resources after a crash, in any order", async () => {
  const [cwd, one, two] = [scratchFolder(), await freeAddress(), await freeAddress()];
  const first = await aServer(cwd, one);
  const second = await aServer(cwd, two);
  expect(await first.applyRoute("route-one")).toMatchObject({ exit: 0 });
  expect(await second.applyRoute("route-two")).toMatchObject({ exit: 0 });
  await Promise.all([first.process.end("SIGKILL"), second.process.end("SIGKILL")]);

  const ofOtherCluster = await aServer(cwd, one, ["--cluster=staging"]);
  expect(await ofOtherCluster.routes()).toBeUndefined();
  await ofOtherCluster.process.end();
  expect(new Set(await (await aServer(cwd, two)).routes())).toEqual(new Set(["route-two"]));
  expect(new Set(await (await aServer(cwd, one)).routes())).toEqual(new Set(["route-one"]));
});

test.each([
  { what: "--state-dir none", listen: freeAddress, flags: ["--state-dir=none"] },
  { what: "port 0", listen: async () => "127.0.0.1:0", flags: [] },
])("a server with $what accepts resources, and writes no file", async ({ listen, flags }) => {
  const cwd = scratchFolder();
  const server = await aServer(cwd, await listen(), flags);
  expect(await server.applyRoute("route-one")).toMatchObject({ exit: 0 });
  expect(await server.routes()).toContain("route-one");
  await server.process.end();
  expect(readdirSync(cwd)).toEqual([]);
});

test("a server that cannot write serves registrations and deploys, and confirms no decision of an operator", async () => {
  const server = await aServer(anUnwritableFolder(), await freeAddress());
  const [, port = ""] = server.address.split(":");
  const register = (id: string) =>
    server.start("register", "orders", `127.0.0.1:${port}`, "--id", id);
  const [stopping] = [register("a"), register("b"), register("c")];
  expect(await server.run("endpoints orders --wait 3")).toMatchObject({ exit: 0 });
  expect(await stopping.end()).toBe(0);
  expect(server.process.stderr).not.toContain("the journal could not be written");

  const refused = { exit: 1, err: expect.stringContaining("cannot keep changes across a restart") };
  expect(await server.applyRoute("route-one")).toMatchObject(refused);
  expect(await server.routes()).toBeUndefined();
  for (const line of ["maintenance start orders b", "drain orders b", "evict orders c"])
    expect(await server.run(line), line).toMatchObject(refused);
});

test("a replica that cannot write keeps resources in JetStream [full]", async () => {
  const nats = await startNatsServer({ hasJetStream: true });
  const [folder, listen] = [anUnwritableFolder(), await freeAddress()];
  const first = await aServer(folder, listen, ["--nats", nats.url]);
  await waitUntil("it is stored", async () => (await first.applyRoute("route-one")).exit === 0);
  await first.process.end();
  const second = await aServer(folder, listen, ["--nats", nats.url]);
  await waitUntil(async () => expect(await second.routes()).toContain("route-one"));
});

test("a server does not start empty beside state that it cannot use", async () => {
  const listen = await freeAddress();
  const name = `.weir/server-${listen.split(":")[1]}`;
  const cwd = scratchFolder();
  mkdirSync(join(cwd, ".weir"));
  symlinkSync(join(cwd, "unmounted/state"), join(cwd, name));
  await expect(aServer(cwd, listen)).rejects.toThrow(`cannot write ${name}`);
});

test("the backup of a server that keeps nothing is restored into the default state directory", async () => {
  const server = await aServer(scratchFolder(), await freeAddress(), ["--state-dir=none"]);
  await server.applyRoute("route-one");
  expect(await server.run("backup saved")).toMatchObject({ exit: 0 });
  expect(await server.run("restore saved --state-dir .weir/server")).toMatchObject({ exit: 0 });
  const restored = await aServer(server.folder, "127.0.0.1:0", ["--state-dir=.weir/server"]);
  expect(await restored.routes()).toContain("route-one");
});
