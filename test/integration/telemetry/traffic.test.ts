import { expect, test } from "vitest";
import { aControlPlaneServer, aMesh, aServer, registered } from "../../support/mesh.ts";

interface Figures {
  readonly perSecond: number;
  readonly failedShare: number;
  readonly p50Ms: number | null;
}

interface Service extends Figures {
  readonly name: string;
  readonly callers: readonly ({ readonly source: string } & Figures)[];
}

test("the control plane knows what clients see of a service, and which service asks", async () => {
  const { address, adminAddress } = await aControlPlaneServer();
  const { port } = await aServer((request, response) => {
    response.writeHead(request.url === "/bad" ? 500 : 200).end();
  });
  await registered(address, "a", port);
  const mesh = await aMesh(address);
  const web = await aServer((_request, response) => response.end());
  await mesh.register({ service: "web", port: web.port, probe: { none: true } });
  for (let i = 0; i < 8; i++) {
    const answer = await mesh.fetch(`http://orders.weir/${i < 2 ? "bad" : ""}`);
    await answer.text();
  }
  const read = async (query = "") => {
    const page = await fetch(`http://${adminAddress}/traffic${query}`);
    return (await page.json()) as { endpoints: object[]; services: Service[] };
  };
  await expect
    .poll(async () => (await read("?service=orders")).endpoints)
    .toMatchObject([{ id: "a", failedShare: 0.25 }]);
  const { services } = await read();
  expect(services.map(({ name }) => name)).toEqual(["orders", "web"]);
  expect(services[0]).toMatchObject({ failedShare: 0.25, callers: [{ source: "default/web" }] });
  expect(services[0]?.perSecond).toBeGreaterThan(0);
  expect(services[0]?.p50Ms).toBeGreaterThan(0);
  expect(services[1]?.perSecond).toBeUndefined();
  const asked = await fetch(`http://${adminAddress}/traffic?service=none`);
  expect(asked.status).toBe(404);
});
