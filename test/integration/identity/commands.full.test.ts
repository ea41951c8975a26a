import { execFileSync } from "node:child_process";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

test("a secure mesh set up with the CLI can be restored from a backup", async () => {
  const cwd = scratchFolder();
  const env = { WEIR_SERVER: `127.0.0.1:${await freePort()}` };
  const start = (line: string) => {
    const weir = new WeirProcess(line.split(" "), { cwd, env });
    onTestFinished(async () => void (await weir.end()));
    return weir;
  };
  const run = async (line: string) => {
    const weir = start(line);
    return { code: await weir.exited, out: weir.stdout.trim(), err: weir.stderr };
  };
  const serve = async (folder: string) => {
    const server = start(
      `server --state-dir ${folder} --listen ${env.WEIR_SERVER} --admin 127.0.0.1:0`,
    );
    await server.line(/WEIR_JOIN=TOKEN (npx )?weir agent/);
    return server;
  };
  expect((await run("init --state-dir first")).out).toContain("spiffe://weir/operator/admin");
  expect((await run("init --state-dir first")).err).toContain("already holds an identity");
  const server = await serve("first");
  const { out: token } = await run("token create --service orders");
  const agent = start(`agent --join ${token} --listen 127.0.0.1:0 --admin 127.0.0.1:0`);
  const isConnected = async (id: string) =>
    new RegExp(`${id}.*SYNCED`).test((await run("agents")).out);
  await waitUntil("the agent is connected", () => isConnected(""));
  const shown = execFileSync("ps", ["-ww", "-o", "args=", "-p", `${agent.child.pid}`]).toString();
  expect(shown).toMatch(/ agent --join weir-join-1\.\w+\.\*\*\* --listen /);
  await agent.end();
  start("agent --id without-token --listen 127.0.0.1:0 --admin 127.0.0.1:0");
  await waitUntil("it remembers the control plane", () => isConnected("without-token"));
  writeFileSync(join(cwd, "typo.yaml"), "{ kind: Access, name: ordrs, spec: { allow: [] } }");
  expect((await run("apply -f typo.yaml")).err).toContain("default/ordrs has no effect yet");
  expect((await run("token list")).out).toMatch(/default\/orders +1 of 1/);
  expect((await run("services --identity none")).code).toBe(5);
  expect((await run("token create --service orders --identity .weir/agent/identity")).code).toBe(5);

  const { out: once } = await run("token create --service carts");
  for (const said of [/^joined as .*carts/, /^already joined as .*carts/])
    expect(await run(`join ${once} --identity carts`)).toMatchObject({
      code: 0,
      out: expect.stringMatching(said),
    });
  expect((await run(`join ${token} --identity carts`)).err).toContain("already holds an identity");

  const { out: forAnn } = await run("token create --role operator --name ann");
  await run(`join ${forAnn} --identity ann`);
  const { out: hers } = await run("token create --service stock --uses 9 --identity ann");
  await run(`join ${hers} --identity stock`);
  expect((await run("token revoke operator/ann --dry-run")).err).toMatch(/and with it:\n.*8 of 9/);
  expect((await run("token revoke operator/ann")).err).toMatch(
    /ended with it:\n.*8 of 9 uses left.*\n.*still work:\n +holder .*svc\/stock\n/,
  );
  expect((await run(`join ${hers} --identity late`)).err).toContain("it was deleted");
  expect((await run("whoami --identity stock")).out).toContain("svc/stock");

  writeFileSync(join(cwd, "identity"), "damaged");
  expect((await run("check --identity .")).out).toMatch(/cannot be used.*credentials-unusable/);

  const [, , secret = ""] = token.split(".");
  const settings = await run(`config agent --join ${token}`);
  expect(settings.out).toContain("weir-join-1.");
  await run("backup saved");
  const [replica = ""] = readdirSync(join(cwd, "saved"));
  const saved = readdirSync(join(cwd, "saved", replica)).map((name) =>
    readFileSync(join(cwd, "saved", replica, name)),
  );
  const everything = [
    settings.out,
    server.stdout,
    server.stderr,
    agent.stdout,
    agent.stderr,
    ...saved,
  ].join();
  expect([everything.includes(secret), everything.includes("PRIVATE KEY")]).toEqual([false, false]);

  await server.end();
  await run("restore saved --state-dir second");
  await serve("second");
  expect((await run("whoami --identity .weir/agent/identity")).out).toContain("svc/orders");
}, 180_000);
