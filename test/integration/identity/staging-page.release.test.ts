import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

const BLOCKS = markedCodeBlocksIn("docs/tasks/staging.md", "staging");

const linesOf = (name: string) => (BLOCKS.get(name) ?? "missing").trim().split("\n");
const site = async (text: string) =>
  String((await aServer((_, response) => response.end(text))).port);

test("the commands of the staging page keep a laptop in staging and out of production", async () => {
  const [operator, laptop, address] = [
    scratchFolder(),
    scratchFolder(),
    `127.0.0.1:${await freePort()}`,
  ];
  let token = "";
  const start = (line: string, cwd = operator) => {
    const args = line
      .replace(/^WEIR_JOIN=TOKEN | +#.*/g, "")
      .split(" ")
      .slice(1);
    const env =
      cwd === operator
        ? { WEIR_SERVER: address }
        : { WEIR_LISTEN: "127.0.0.1:0", WEIR_ADMIN: "127.0.0.1:0" };
    const join = line.startsWith("WEIR_JOIN=TOKEN ") && { WEIR_JOIN: token };
    return new WeirProcess(args, { cwd, env: { ...env, ...join } });
  };
  const run = async (lines: readonly string[], cwd = operator) => {
    let output = "";
    for (const line of lines) {
      const weir = start(line, cwd);
      expect(await weir.exited, weir.stderr).toBe(0);
      if (line.includes("token create")) token = weir.stdout.trim();
      output += weir.stdout;
    }
    return output;
  };
  await run(["weir init --state-dir state"]);
  await start(
    `weir server --state-dir state --listen ${address} --admin 127.0.0.1:0 --settle-after 0s`,
  ).line(/127\.0\.0\.1/);
  await run(["weir token create --service orders"]);
  start(
    `WEIR_JOIN=TOKEN weir agent --service orders --port ${await site("production")}`,
    scratchFolder(),
  );
  const [create = "", agent = ""] = linesOf("service");
  await run([create]);
  start(agent.replace("8080", await site("from staging")), scratchFolder());
  await run(["weir endpoints orders --wait 1", "weir endpoints staging/orders --wait 1"]);

  writeFileSync(join(operator, "production.yaml"), BLOCKS.get("resource") ?? "");
  expect(await run(linesOf("isolate"))).toContain("every agent has it (1 agent)");
  await run(linesOf("token"));
  expect(await run(linesOf("laptop"), laptop)).toMatch(
    /from staging.*403: .*ann-laptop may not call default.orders/s,
  );
}, 300_000);
