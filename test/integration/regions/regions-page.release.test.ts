import { copyFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startRegion, type TestRegion } from "../../support/identity/regions.ts";
import { startReplicaIn } from "../../support/identity/secure-cluster.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";

const BLOCKS = markedCodeBlocksIn("docs/tasks/regions.md", "regions");

const SLOWLY = { intervalMs: 300 };

function startMember({ address }: TestRegion, args: readonly string[], env = {}): WeirProcess {
  const cwd = scratchFolder();
  return new WeirProcess(
    [...args, "--control-plane", address, "--admin", "127.0.0.1:0", "--state-dir", cwd],
    { cwd, env },
  );
}

async function startAgent(region: TestRegion, service: string) {
  const [{ port }, proxyPort] = [
    await aServer((_, response) => response.end(region.name)),
    await freePort(),
  ];
  const token = await region.token("service", [`default/${service}`]);
  const line = `agent --join ${token} --service ${service} --port ${port} --listen 127.0.0.1:${proxyPort}`;
  return { proxyPort, agent: startMember(region, line.split(" ")) };
}

async function weir(region: TestRegion, line: string, more = {}): Promise<string> {
  const env = { ...more, WEIR_SERVER: region.address, WEIR_IDENTITY: region.operatorFolder };
  const child = new WeirProcess(line.split(" "), { cwd: region.folder, env });
  expect(await child.exited, child.stderr).toBe(0);
  return child.stdout;
}

/** Runs each line of a block in the region that its comment names. @returns the last output */
async function runBlock(name: string, us: TestRegion, eu: TestRegion): Promise<string> {
  const relay = `127.0.0.1:${await freePort()}`;
  let output = "";
  for (const text of (BLOCKS.get(name) ?? "missing").trim().split("\n")) {
    const region = text.includes("# in us") ? us : eu;
    const line = text.replace(/^(WEIR_JOIN=TOKEN )?weir | +#.*/g, "").replace(/\S+:15443/, relay);
    const env = text.startsWith("WEIR_JOIN=") ? { WEIR_JOIN: output.trim() } : {};
    if (line.startsWith("gateway"))
      await startMember(region, line.split(" "), env).line(new RegExp(relay));
    else output = await weir(region, line, env);
  }
  return output;
}

test("the commands of the regions page connect, monitor, disconnect and relay two regions", async () => {
  const [us, eu] = await Promise.all([startRegion("us"), startRegion("eu")]);
  const run = (name: string) => runBlock(name, us, eu);
  const [, local, web] = await Promise.all([
    startAgent(us, "orders"),
    startAgent(eu, "orders"),
    startAgent(eu, "web"),
  ]);
  const call = async (service = "orders") =>
    String(
      (await sendRequestTo({ port: web.proxyPort }, { headers: { host: `${service}.weir` } })).body,
    );
  const headers = {
    authorization: `Bearer ${await eu.token("reader", ["ann"], { bearer: true })}`,
  };
  const page = async (path: string) =>
    (await fetch(`http://${eu.server().adminAddress}${path}`, { headers })).text();
  const pageShows = (path: string, text: string | RegExp) =>
    waitUntil(async () => expect(await page(path)).toMatch(text), SLOWLY);
  const answers = (region: string, service?: string) =>
    waitUntil(async () => expect(await call(service)).toBe(region), SLOWLY);

  expect(await run("connect")).toContain("healthy");
  await answers("eu");
  await answers("us", "orders--us");
  expect(await weir(eu, "services")).toMatch(/orders--us .* 1\/1 +imported from us\n/);
  await pageShows("/traffic?imports", /"orders--us".*"region": ?"us".*"source": ?"default.web"/s);
  await pageShows("/traffic?service=orders--us", "default/web");
  for (const path of ["/services", "/traffic"])
    expect(await page(path)).not.toContain("orders--us");
  writeFileSync(
    join(eu.folder, "us.yaml"),
    BLOCKS.get("resource")?.replace(/cp\.us.*:7400/, us.address) ?? "",
  );
  expect(await run("apply")).toContain("every agent has it (2 agents)");

  await local.agent.end("SIGKILL");
  await waitUntil(async () => {
    expect(await call()).toBe("us");
    expect(await page("/findings")).toContain("region-failover-active");
  }, SLOWLY);
  expect(await page("/metrics")).toContain(
    'weir_region_failover_agents{region="us",service="default/orders"} 1',
  );
  expect(await run("status")).toMatch(/us +connected +\w+ ago +1 +1 +orders/);

  await weir(us, "backup saved");
  await us.stop();
  await pageShows("/findings", "region-silent");
  expect(await call()).toBe("us");
  await weir(us, "restore saved --state-dir restored");
  copyFileSync(join(us.stateDir, "replica-key.pem"), join(us.folder, "restored/replica-key.pem"));
  await startReplicaIn(join(us.folder, "restored"), { listen: us.address, advertise: us.address });
  expect(await weir(us, "regions")).toMatch(/eu +paused/);
  expect(await run("resume")).toContain("resumed the link to eu");
  await pageShows("/metrics", 'weir_region_connected{region="us"} 1');

  await run("disconnect");
  await waitUntil(async () => expect(await call("orders--us")).not.toBe("us"), SLOWLY);
  expect(JSON.parse(await weir(eu, "regions --json"))).toMatchObject({ regions: [] });
  await run("relay");
  await answers("us");
  expect(await page("/services")).not.toContain("orders--us");
}, 300_000);
