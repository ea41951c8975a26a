import { expect, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aControlPlaneServer, aMesh } from "../../support/mesh/mesh.ts";

async function metricsAt(address: string | undefined): Promise<string> {
  return (await fetch(`http://${address}/metrics`)).text();
}

test("calls to a name that was never registered reach the replica's metrics", async () => {
  const server = await aControlPlaneServer();
  const mesh = await aMesh(server.address);
  const afterCall = async (): Promise<string> => {
    await mesh.fetch("http://odrers.weir/").catch(() => undefined);
    return metricsAt(server.adminAddress);
  };
  await waitUntil(async () =>
    expect(await afterCall()).toMatch(
      /^weir_unknown_service_requests_total\{name="default\/odrers"\} [1-9]/m,
    ),
  );
});

test("an agent counts the requests that match no route", async () => {
  const agent = await anAgent((await aControlPlaneServer()).address);
  await (await fetch(`http://${agent.listenAddress}/`)).text();
  expect(await metricsAt(agent.adminAddress)).toContain("weir_agent_unrouted_total 1\n");
});
