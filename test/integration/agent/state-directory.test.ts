import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { freePort } from "../../support/harness/free-port.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aControlPlaneServer, aServer } from "../../support/mesh/mesh.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";

async function call(
  { listenAddress }: { listenAddress: string },
  service: string,
): Promise<string> {
  const port = Number(listenAddress.split(":")[1]);
  return (await sendRequestTo({ port }, { headers: { host: `${service}.weir` } })).body;
}

test("two agents that share a state directory each restore their own endpoints after a restart", async () => {
  const { address } = await aControlPlaneServer();
  const stateDir = scratchFolder();
  const instance = async (service: string) => ({
    service,
    port: (await aServer((_, response) => response.end(service))).port,
  });
  await anAgent(address, JSON.stringify({ instances: [await instance("a"), await instance("b")] }));
  const start = (controlPlane: string, id: string) =>
    anAgent(controlPlane, `subscribe: [${id}]`, { id, stateDir });
  const [a, b] = [await start(address, "a"), await start(address, "b")];
  await waitUntil(async () =>
    expect(await Promise.all([call(a, "a"), call(b, "b")])).toEqual(["a", "b"]),
  );
  await a.stop();
  await b.stop();

  const nowhere = `127.0.0.1:${await freePort()}`;
  const [secondB, secondA] = [await start(nowhere, "b"), await start(nowhere, "a")];
  expect([await call(secondA, "a"), await call(secondB, "b")]).toEqual(["a", "b"]);
});

test.runIf(IS_LINUX)(
  "a second agent that shares a state directory does not modify the hosts file",
  async () => {
    const { address } = await aControlPlaneServer();
    const stateDir = scratchFolder();
    const settings = `upstream: ["db:${await freePort()}"]`;
    await anAgent(address, settings, { id: "first", stateDir });
    const hosts = readFileSync(join(stateDir, "hosts"), "utf8");
    expect(hosts).toMatch(/^127\.\S+ .* db$/m);
    await anAgent(address, settings, { id: "first", stateDir });
    await anAgent(address, settings, {
      id: "second",
      stateDir,
      takeOver: true,
      listen: `127.0.0.1:${await freePort()}`,
    });
    expect(readFileSync(join(stateDir, "hosts"), "utf8")).toBe(hosts);
    expect(readdirSync(join(stateDir, "agents"))).toHaveLength(1);
  },
);
