import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { connectApi } from "../../../src/client/grpc/api-client.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { canMountTmpfs, SmallDisk } from "../../support/programs/small-disk.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { anInstance } from "../../support/registry/builders.ts";

async function weir(...args: string[]): Promise<{ code: number | string; said: string }> {
  const process = new WeirProcess(args);
  const code = await process.exited;
  return { code, said: `${process.stdout}${process.stderr}` };
}

async function aServer(stateDir: string): Promise<{ process: WeirProcess; at: string[] }> {
  const ports = ["--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"];
  const process = new WeirProcess(["server", ...ports, "--state-dir", stateDir]);
  onTestFinished(async () => {
    await process.end("SIGKILL");
  });
  const [, address = ""] = await process.line(/gRPC API +(\S+)/);
  return { process, at: ["--server", address] };
}

async function idsAt(at: readonly string[]): Promise<string[]> {
  const { said } = await weir("endpoints", "orders", ...at, "-o", "json");
  const { endpoints } = JSON.parse(said) as { endpoints: { id: string }[] };
  return endpoints.map(({ id }) => id).sort();
}

test.skipIf(!canMountTmpfs())(
  "a server with a full disk keeps serving without losing its state",
  async () => {
    const disk = join(scratchFolder(), "disk");
    const small = new SmallDisk(disk);
    onTestFinished(() => small.unmount());
    const stateDir = join(disk, "state");
    let { process, at } = await aServer(stateDir);
    const register = (id: string, port: string) =>
      weir(
        "register",
        "orders",
        `127.0.0.1:${port}`,
        "--id",
        id,
        "--once",
        "--lease",
        "300s",
        ...at,
      );
    await waitUntil("the first snapshot exists", () => readdirSync(stateDir).includes("snapshot"));
    await register("a", "8081");
    await register("b", "8082");
    expect((await weir("evict", "orders", "b", ...at)).code).toBe(0);
    await waitUntil("the journal has all changes", () =>
      readdirSync(stateDir)
        .filter((name) => name.startsWith("journal-"))
        .some((name) => readFileSync(join(stateDir, name), "utf8").includes('"disown"')),
    );
    small.fill();

    await process.end("SIGKILL");
    ({ process, at } = await aServer(stateDir));
    expect(await idsAt(at)).toEqual(["a"]);
    expect((await weir("server", "--state-dir", stateDir)).said).toContain("is in use by process");

    expect((await register("c", "8083")).code).toBe(0);
    const refused = await weir("evict", "orders", "a", ...at);
    expect(refused.said).toMatch(/disk is full/);
    expect(refused.code).not.toBe(0);
    await waitUntil("it says that it is degraded", async () => {
      const { code, said } = await weir("health", ...at);
      return code !== 0 && /disk is full/.test(said);
    });
    // The eviction took effect in memory, but was reported as failed because a restart could have undone it.
    expect(await idsAt(at)).toEqual(["c"]);
    expect(process.child.exitCode).toBeNull();

    small.free();
    await waitUntil("it is well again", async () => {
      return (await weir("health", ...at)).code === 0;
    });
    await process.end("SIGKILL");
    const again = await aServer(stateDir);
    expect(await idsAt(again.at)).toEqual(["c"]);
  },
);

test("a server that is killed right after confirming a registration still has it", async () => {
  const stateDir = scratchFolder();
  const { process, at } = await aServer(stateDir);
  const api = connectApi(at[1] ?? "");
  onTestFinished(() => api.close());
  const instance = anInstance({ id: "last", service: "orders" });
  await api.registry.register({ instance, defaults: undefined, leaseToken: new Uint8Array() });
  await process.end("SIGKILL");
  expect(await idsAt((await aServer(stateDir)).at)).toEqual(["last"]);
});
