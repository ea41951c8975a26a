import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { aRoutedMesh } from "../../support/mesh/routed-mesh.ts";

const PROGRAM = fileURLToPath(new URL("../../support/mesh/host-program.ts", import.meta.url));

/** Dependencies add these keys for their own use. */
const PRIVATE_GLOBALS = ["globalThis.__zod_globalConfig", "globalThis.__zod_globalRegistry"];

test("the library leaves its process unchanged, also when a Route has a regular expression", async () => {
  const mesh = await aRoutedMesh();
  await mesh.instance("v1");
  await mesh.route({
    rules: [{ matches: [{ path: { regex: "/(a+)+" } }], rewrite: { path: "/new/$1" } }],
  });
  const program = new RunningProcess(process.execPath, [PROGRAM, mesh.address]);
  expect(await program.exited, program.stderr).toBe(0);
  expect(JSON.parse(program.stdout)).toEqual({
    responses: ["v1", "v1", "v1", "/proxied/outside", "/proxied/outside"],
    whileOpen: PRIVATE_GLOBALS,
    afterwards: PRIVATE_GLOBALS,
  });
  expect(mesh.seen.map(({ path }) => path)).toEqual(["/", "/new/aaa", `/${"a".repeat(100)}b`]);
});
