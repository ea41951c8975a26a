import { expect, onTestFinished, test } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { reportLoad, reportLoadInterceptor } from "../../../src/apps/library/main.ts";
import { startTextServer } from "../../support/control-plane/text-server.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aMesh, aServer } from "../../support/mesh/mesh.ts";
import { EchoClient } from "../../support/proxy/echo-client.ts";

/** Returns a service's request counts so far, as [total, failed]. */
async function counted(adminAddress: string, service: string): Promise<number[]> {
  const page = await fetch(`http://${adminAddress}/traffic?service=${service}`);
  const { lastMinutes = [] } = (await page.json()) as { lastMinutes?: [number, number, number][] };
  const all = lastMinutes.reduce((sum, [, count]) => sum + count, 0);
  const failed = lastMinutes.reduce((sum, [, count, share]) => sum + count * share, 0);
  return [all, failed].map(Math.round);
}

function aProgram() {
  return aServer(({ url }, response) => response.writeHead(url === "/bad" ? 500 : 200).end());
}

test("instances report requests from all callers, and no request is counted twice", async () => {
  const { address: controlPlane, adminAddress } = await aControlPlaneServer();
  const [plain, own, inbound] = [await aProgram(), await aProgram(), await freePort()];
  const flags = { controlPlane, listen: "127.0.0.1:0", admin: "127.0.0.1:0" };
  const instances = [
    { service: "behind", id: "b", port: plain.port, inbound: `127.0.0.1:${inbound}` },
  ];
  const fileText = JSON.stringify({ instances, stateDir: scratchFolder() });
  const config = agentConfigFrom({ flags, env: {}, fileText, filePath: "agent.yaml" });
  const agent = await runAgent(config, "test");
  onTestFinished(() => agent.stop());
  const mesh = await aMesh(controlPlane);
  reportLoad(own.server);
  await mesh.register({ service: "own", port: own.port, probe: { http: "/", interval: "1s" } });
  const unary = (_: unknown, reply: (error: null, answer: string) => void) => reply(null, "a");
  const { port: grpcPort } = await startTextServer(
    { unary },
    { interceptors: [reportLoadInterceptor()] },
  );
  await mesh.register({ service: "calls", port: grpcPort });

  const caller = await aMesh(controlPlane, { subscribe: ["behind", "own"] });
  await waitUntil(async () =>
    expect(await caller.pick("behind").then(Boolean, () => false)).toBe(true),
  );
  for (const [service, port] of Object.entries({ behind: inbound, own: own.port })) {
    for (let i = 0; i < 20; i++) await (await caller.fetch(`http://${service}.weir/`)).text();
    for (const path of ["", "", "bad"])
      await (await fetch(`http://127.0.0.1:${port}/${path}`)).text();
  }
  await new EchoClient(`127.0.0.1:${grpcPort}`).tally(5);

  const all = () => Promise.all(["behind", "own", "calls"].map((of) => counted(adminAddress, of)));
  await waitUntil(async () =>
    expect(await all()).toEqual([
      [23, 1],
      [23, 1],
      [5, 0],
    ]),
  );
});
