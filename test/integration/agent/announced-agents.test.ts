import { expect, test } from "vitest";
import {
  announceAgent,
  listAnnouncedAgents,
} from "../../../src/shared/process/announced-agents.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aControlPlaneServer } from "../../support/mesh/mesh.ts";

const found = (): Promise<string[]> => listAnnouncedAgents(() => false);

test.skipIf(process.platform !== "linux")(
  "listAnnouncedAgents lists an agent only while it runs",
  async () => {
    const agent = await anAgent((await aControlPlaneServer()).address);
    expect(await found()).toContain(agent.adminAddress);
    await agent.stop();
    expect(await found()).not.toContain(agent.adminAddress);
  },
);

test.skipIf(process.platform !== "linux")(
  "listAnnouncedAgents returns only addresses of the local machine",
  async () => {
    const port = await freePort();
    const hosts = ["0.0.0.0", "[::]", "192.0.2.1", "192.0.2.2", "elsewhere.invalid"];
    const withdrawals = hosts.map((host) => announceAgent(`${host}:${port}`));
    const all = await listAnnouncedAgents((ip) => ip === "192.0.2.1");
    for (const withdraw of withdrawals) withdraw();
    expect(all.filter((address) => address.endsWith(`:${port}`))).toEqual(
      ["127.0.0.1", "192.0.2.1", "[::1]"].map((host) => `${host}:${port}`),
    );
  },
);
