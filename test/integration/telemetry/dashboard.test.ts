import { writeFileSync } from "node:fs";
import { request } from "node:http";
import { join } from "node:path";
import { expect, test } from "vitest";
import { fetchDashboardFiles } from "../../support/control-plane/dashboard-files.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { aControlPlaneServer, registerEndpoint } from "../../support/mesh/mesh.ts";

const JSON_TYPE = { "content-type": "application/json" };

async function post(address: string, path: string, fields: object, headers: object = JSON_TYPE) {
  const answer = await fetch(`http://${address}${path}`, {
    method: "POST",
    headers: { ...headers },
    body: JSON.stringify(fields),
  });
  return { status: answer.status, text: await answer.text() };
}

/** Sends POST /evict with raw headers, including those that fetch does not allow, and resolves with the status. */
function forged(address: string, headers: Record<string, string>): Promise<number | undefined> {
  const [host, port] = address.split(":");
  return new Promise((resolve, reject) => {
    const options = { host, port, path: "/evict", method: "POST", headers };
    request(options, (answer) => resolve(answer.resume().statusCode))
      .once("error", reject)
      .end('{"service": "orders", "instance": "a"}');
  });
}

interface Event {
  readonly kind: string;
  readonly instance: string;
}

test("POST requests drain, undrain and evict an instance, and each action is recorded as an event", async () => {
  const { address, adminAddress } = await aControlPlaneServer();
  await registerEndpoint(address, "a", 1);
  await registerEndpoint(address, "b", 2);
  const instance = { service: "orders", instance: "a" };
  expect(await post(adminAddress, "/drain", instance)).toMatchObject({ status: 200 });
  expect(await post(adminAddress, "/undrain", instance)).toMatchObject({ status: 200 });
  const other = await post(adminAddress, "/evict", { ...instance, registration: "other" });
  expect(other.status).toBe(409);
  expect(await post(adminAddress, "/evict", instance)).toMatchObject({ status: 200 });
  const events = (await (await fetch(`http://${adminAddress}/events`)).json()) as Event[];
  expect(events.map(({ kind, instance: id }) => `${id} ${kind}`)).toEqual([
    ...["a evicted", "a undrained", "a draining"],
    ...["b joined", "a joined"],
  ]);
});

test("the dashboard's API sets and deletes a policy", async () => {
  const { adminAddress } = await aControlPlaneServer();
  const policy = async () => (await fetch(`http://${adminAddress}/policy?service=orders`)).json();
  expect(await policy()).toEqual({});
  const balancing = "adaptive?session=cookie:cart";
  await post(adminAddress, "/policy", { service: "orders", balancing });
  expect(await policy()).toMatchObject({ balancing, changedBy: "anonymous" });
  const wrong = await post(adminAddress, "/policy", { service: "orders", balancing: "best" });
  expect(wrong).toMatchObject({ status: 400, text: expect.stringContaining('"best" is unknown') });
  await post(adminAddress, "/policy", { service: "orders", balancing: "" });
  expect(await policy()).toEqual({});
});

test("cross-origin requests to the admin port are rejected and change nothing", async () => {
  const { address, adminAddress } = await aControlPlaneServer();
  const api = await registerEndpoint(address, "a", 1);
  const plain = { "content-type": "text/plain" };
  expect(await forged(adminAddress, plain)).toBe(415);
  expect(await forged(adminAddress, { ...JSON_TYPE, origin: "http://evil.example" })).toBe(403);
  expect(await forged(adminAddress, { ...JSON_TYPE, origin: "null" })).toBe(403);
  expect(await forged(adminAddress, { ...JSON_TYPE, host: "evil.example" })).toBe(403);
  const preflight = await fetch(`http://${adminAddress}/evict`, { method: "OPTIONS" });
  expect(preflight.status).toBe(405);
  expect(preflight.headers.get("access-control-allow-origin")).toBeNull();
  expect((await api.registry.listServices({ namespace: "" })).services).toHaveLength(1);
  expect(await forged(adminAddress, { ...JSON_TYPE, origin: `http://${adminAddress}` })).toBe(200);
});

test("the admin port rejects a POST body that is malformed or too large", async () => {
  const { adminAddress } = await aControlPlaneServer();
  const ask = async (body: string) => {
    const init = { method: "POST", headers: JSON_TYPE, body };
    const answer = await fetch(`http://${adminAddress}/drain`, init);
    return `${answer.status} ${await answer.text()}`;
  };
  expect(await ask("[]")).toMatch(/^400 body: is not a JSON object/);
  expect(await ask("{")).toMatch(/^400 body: is not a JSON object/);
  expect(await ask(" ".repeat(100_000))).toMatch(/^400 body: is longer than/);
  expect(await ask('{"service": 7}')).toMatch(/^400 service: is not a text/);
});

test("the dashboard's static files need no token, but its API requests do", async () => {
  const tokenFile = join(scratchFolder(), "tokens");
  writeFileSync(tokenFile, "ops:secret-secret-secret\n", { mode: 0o600 });
  const { adminAddress } = await aControlPlaneServer({ tokenFile });
  const files = await fetchDashboardFiles(`http://${adminAddress}`);
  expect(Object.keys(files).length).toBeGreaterThan(10);
  expect(new Set(Object.values(files))).toEqual(new Set([200]));
  const { headers } = await fetch(`http://${adminAddress}/`);
  expect(headers.get("content-security-policy")).toMatch(/^default-src 'none'; script-src 'self'/);
  expect((await fetch(`http://${adminAddress}/traffic`)).status).toBe(401);
  expect((await post(adminAddress, "/evict", {})).status).toBe(401);
  expect((await fetch(`http://${adminAddress}/dashboard/../../package.json`)).status).toBe(401);
});
