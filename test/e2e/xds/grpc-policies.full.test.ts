import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { createInterface } from "node:readline/promises";
import type { Readable } from "node:stream";
import { expect, test } from "vitest";
import { Protocol } from "../../../src/gen/weir/v1/types.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { applyPolicy } from "../harness/apply-policy.ts";
import { startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
import { startGrpcInstance } from "../harness/grpc-instances.ts";
import { installPythonPrograms } from "../harness/grpc-programs.ts";
import { installProgramsOrSkip } from "../harness/needs.ts";
import { Registrar } from "../harness/registrar.ts";
import { buildRunOutcome } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";

const until = (what: string, isTrue: () => Promise<boolean>) => waitUntil(what, isTrue);

test("Python's gRPC client follows header hashing and session affinity settings through xDS", async (context) => {
  await installProgramsOrSkip(context, installPythonPrograms);
  await Stage.run(() => undefined, scenario);
});

async function scenario(stage: Stage) {
  const plane = await startControlPlane(stage, { settleAfter: "1s" });
  await waitUntilSettled(plane);
  const registrar = new Registrar(stage, plane, "echo", Protocol.PROTOCOL_GRPC);
  for (const name of ["a", "b"])
    await startGrpcInstance(stage, registrar, await installPythonPrograms(), name);
  await applyPolicy(stage, plane, "echo", "source_hash?hashOn=header:X-User");
  const call = await aClient(stage, plane.address);
  const reached = async (metadata: (i: number) => object) => {
    const names = new Set<string>();
    for (let i = 0; i < 40; i++) names.add((await call(metadata(i))).name);
    return [...names].sort().join();
  };
  expect(await reached((i) => ({ "x-user": `u${i}` }))).toBe("a,b");
  expect(await reached(() => ({ "x-user": "u7" }))).toMatch(/^[ab]$/);
  expect(await reached(() => ({}))).toMatch(/^[ab]$/);

  await applyPolicy(stage, plane, "echo", "round_robin?session=cookie:home&sessionDrain=6s");
  await until("new calls take turns", async () => (await reached(() => ({}))) === "a,b");
  await until("a cookie", async () => (await call({})).cookie !== "");
  const { name, cookie } = await call({});
  const other = name === "a" ? "b" : "a";
  expect(await reached(() => ({ cookie }))).toBe(name);
  const drain = stage.command(["drain", "echo", name, "--server", plane.address]);
  await until("new calls avoid it", async () => (await reached(() => ({}))) === other);
  expect(await reached(() => ({ cookie }))).toBe(name);
  expect((await drain).stdout).toContain("SAFE");
  expect(await reached(() => ({ cookie }))).toBe(other);
  return buildRunOutcome("grpc-policies", {}, []);
}

async function aClient(stage: Stage, server: string) {
  const bootstrap = join(stage.directory, "bootstrap.json");
  await writeFile(
    bootstrap,
    (await stage.command(["xds", "bootstrap", "--server", server])).stdout,
  );
  const command = (await installPythonPrograms())
    .call("xds:///echo", "")
    .map((word) => word.replace(/client\.py$/, "keyed.py"));
  const { child } = stage.spawnCommand("client", [
    "env",
    `GRPC_XDS_BOOTSTRAP=${bootstrap}`,
    ...command,
  ]);
  const lines = createInterface({ input: child.stdout as Readable })[Symbol.asyncIterator]();
  return async (metadata: object): Promise<{ name: string; cookie: string }> => {
    child.stdin?.write(`${JSON.stringify(metadata)}\n`);
    return JSON.parse((await lines.next()).value ?? "");
  };
}
