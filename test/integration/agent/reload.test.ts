import { execFileSync } from "node:child_process";
import { rmSync, writeFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { expect, test } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { freeAddress } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startLoadLoop } from "../../support/load/start-load.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";

/** Starts `weir VERB` with a settings file. @returns a function that rewrites the file and reloads it */
async function aProgram(verb: string, text: string) {
  const cwd = scratchFolder();
  const file = join(cwd, "weir.yaml");
  writeFileSync(file, text);
  const env = verb === "server" ? { WEIR_CONFIG: "the-file-of-an-agent.yaml" } : {};
  const weir = new WeirProcess([verb, "--config", file], { cwd, env });
  await weir.line(/ is up/);
  await waitUntil(() => expect(weir.stdout).not.toBe(""));
  /** @returns the program's log output for the reload */
  return async (next: string): Promise<string> => {
    writeFileSync(file, next);
    weir.stderr = "";
    weir.child.kill("SIGHUP");
    await weir.line(/SIGHUP: .*\n/);
    return weir.stderr;
  };
}

async function aControlPlane() {
  const [listen, admin] = [await freeAddress(), await freeAddress()];
  const settings = `listen: ${listen}\nadmin: ${admin}\nsettleAfter: 0s\n`;
  const page = async (path: string) => (await fetch(`http://${admin}${path}`)).json();
  return { listen, settings, page, reload: await aProgram("server", settings) };
}

test("an agent reloads its routes, instances and timeouts while it serves requests", async () => {
  const { listen: controlPlane, page } = await aControlPlane();
  const serving = async (name: string) =>
    (await aServer((request, response) => request.url === "/app/hang" || response.end(name))).port;
  const [a, b, c] = [await serving("a"), await serving("b"), await serving("c")];
  const listen = await freeAddress();
  const settings = (instances: string, more = "") =>
    `controlPlane: ${controlPlane}\nlisten: ${listen}\nadmin: 127.0.0.1:0\ntimeouts: { request: 1h }\ninstances: [${instances}]\n` +
    `routes: [{ pathPrefix: /app, service: app }${more}]\n`;
  const one = (id: string, port: number, more = "") =>
    `{ service: app, id: ${id}, port: ${port}${more} }`;
  const reload = await aProgram("agent", settings(one("one", a)));
  const get = async (path: string) => {
    const response = await fetch(`http://${listen}${path}`);
    return `${response.status} ${await response.text()}`;
  };
  await waitUntil(async () => expect(await get("/app")).toBe("200 a"));
  const [{ registrationId }] = (await page("/instances?service=app")) as [
    { registrationId: string },
  ];
  const load = startLoadLoop({ pauseMs: 2 }, () => get("/app"));

  const routed = settings(
    one("one", a, ", weight: 7, metadata: { version: 1.10 }"),
    ", { pathPrefix: /new, service: app }",
  );
  expect(await reload(`${routed}id: other`)).toContain(
    "SIGHUP: reloaded; applied: routes, instances; not applied until a restart: id\n",
  );
  expect(await get("/new")).toBe("200 a");
  await waitUntil(async () =>
    expect(await page("/instances?service=app")).toMatchObject([
      { registrationId, weight: 7, metadata: { version: "1.10" } },
    ]),
  );

  expect(await reload("routs: []")).toMatch(/not reloaded.*weir.yaml:1: routs: is not a setting/s);
  expect(await reload("")).toMatch(/not reloaded.*is empty now/);
  expect(await get("/new")).toBe("200 a");

  await reload(settings(one("two", b)));
  expect(await page("/instances?service=app")).toMatchObject([{ id: "two" }]);
  await reload(settings(one("two", c)));
  await waitUntil(() => expect(load.answers).toContain("200 c"));
  expect((await load.finish()).filter((answer) => !answer.startsWith("200 "))).toEqual([]);

  await reload(settings(one("two", c)).replace("request: 1h", "request: 100ms"));
  expect(await get("/app/hang")).toMatch(/^504 /);
}, 180_000);

test("a server reloads its settings and alarms files, and lists the settings that need a restart", async () => {
  const { settings, page, reload } = await aControlPlane();
  const alarms = join(scratchFolder(), "alarms.yaml");
  writeFileSync(alarms, `webhook: { url: "http://${await freeAddress()}/" }`);
  const next = `${settings}alarms: ${alarms}\ndns: 127.0.0.1:0`;
  expect(await reload(next)).toContain("applied: alarms; not applied until a restart: dns\n");
  writeFileSync(alarms, "webhook: { url: none }");
  expect(await reload(next)).toMatch(/not reloaded.*alarms.yaml:1: webhook.url/s);
  expect(await page("/alarms")).toMatchObject({ channels: [{ name: "webhook" }] });
}, 120_000);

test("an agent that reconnected during a reload disappears from the agent list when it stops", async () => {
  const { listen: controlPlane, page } = await aControlPlane();
  const agent = await anAgent(controlPlane, "subscribe: [app]", { id: "caller" });
  const listed = async () => JSON.stringify(await page("/agents"));
  await waitUntil(async () => expect(await listed()).toContain(agent.adminAddress));
  const flags = { controlPlane, id: "caller", listen: "127.0.0.1:0", admin: await freeAddress() };
  await agent.reload(agentConfigFrom({ flags, env: {}, fileText: "subscribe: [app]" }));
  await waitUntil(async () => expect(await listed()).toContain(flags.admin));
  await agent.stop();
  await waitUntil(async () => expect(await listed()).not.toContain("caller"));
});

test("an agent still reloads after the reader of its log has closed the pipe", async () => {
  const [cwd, first, second] = [scratchFolder(), await freeAddress(), await freeAddress()];
  const write = (admin: string) =>
    writeFileSync(join(cwd, "weir.yaml"), `listen: 127.0.0.1:0\nadmin: ${admin}`);
  write(first);
  const flags = ["--config", "weir.yaml", "--control-plane", await freeAddress()];
  const weir = new WeirProcess(["agent", ...flags], { cwd });
  await weir.line(/ is up/);
  weir.child.stdout?.destroy();
  weir.child.stderr?.destroy();
  for (const admin of [second, first]) {
    write(admin);
    weir.child.kill("SIGHUP");
    await waitUntil(async () => expect((await fetch(`http://${admin}/healthz`)).status).toBe(200));
  }
  expect(await weir.end("SIGTERM")).toBe(0);
});

test("an agent that receives SIGHUP during startup reloads its settings once it has started", async () => {
  const cwd = scratchFolder();
  const file = join(cwd, "weir.yaml");
  execFileSync("mkfifo", [file]);
  const flags = [
    "--config",
    file,
    "--control-plane",
    await freeAddress(),
    "--listen=127.0.0.1:0",
    "--admin=127.0.0.1:0",
  ];
  const weir = new WeirProcess(["agent", ...flags], { cwd });
  // Opening a pipe for writing returns when the agent has opened it for reading.
  const pipe = await open(file, "w");
  rmSync(file);
  writeFileSync(file, "accessLog: all");
  weir.child.kill("SIGHUP");
  await pipe.writeFile("accessLog: errors");
  await pipe.close();
  await weir.line(/SIGHUP: reloaded; applied: accessLog/);
});
