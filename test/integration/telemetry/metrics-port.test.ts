import { get } from "node:https";
import { expect, test } from "vitest";
import type { Svid } from "../../../src/identity/mesh-identity.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import { aMeshWithIdentities, spiffeIdOf } from "../../support/mesh/joined-mesh.ts";

const READER = "spiffe://weir/reader/prometheus";

/** Fetches `url` with a client certificate, and resolves with "STATUS BODY". */
function scrape(url: string, ca: string, svid: Partial<Svid>): Promise<string> {
  const tls = { ca, cert: svid.cert, key: svid.key, servername: "member.weir", agent: false };
  return new Promise((resolve, reject) => {
    get(url, tls, (answer) => {
      answer.toArray().then((parts) => resolve(`${answer.statusCode} ${parts.join("")}`), reject);
    }).on("error", reject);
  });
}

async function anAgent(fileText = "") {
  const [mesh, authority] = await Promise.all([aMeshWithIdentities(), testAuthority()]);
  const identity = await authority.identity("web", { hosts: ["member.weir"] });
  await mesh.agent(identity, fileText);
  await waitUntil(() => expect(mesh.plane.admin.allAgents()).toHaveLength(1));
  return {
    mesh,
    authority,
    identity,
    address: mesh.plane.admin.allAgents()[0]?.meshMetricsAddress,
  };
}

test("a joined agent's metrics port serves only readers and operators", async () => {
  const { authority, identity, address } = await anAgent();
  const as = (svid: Partial<Svid>, path = "/metrics") =>
    scrape(`https://${address}${path}`, authority.trust.roots, svid);
  const reader = await authority.svid(READER, { holder: "scraper.1" });
  expect(await as(reader)).toMatch(/^200 [\s\S]*^weir_agent_build_info\{version="test"\} 1$/m);
  expect(await as(await authority.svid("spiffe://weir/operator/ann"))).toMatch(/^200 /);
  expect(await as(reader, "/config")).toBe("404 there is no such page; try /metrics\n");

  expect(await as({})).toMatch(/^403 only readers and operators/);
  expect(await as(await authority.svid(spiffeIdOf("orders")))).toMatch(
    /^403 only readers and operators/,
  );
  expect(await as(await authority.svid(READER, { lifeMs: -60_000 }))).toMatch(/^403 .*EXPIRED/);
  expect(await as(await (await testAuthority()).svid(READER))).toMatch(
    /^403 .*not valid in this mesh/,
  );
  await expect(fetch(`http://${address}/metrics`)).rejects.toThrow("fetch failed");
  identity.change({ revoked: ["scraper"] });
  expect(await as(reader)).toMatch(/^403 .*was revoked/);
});

test("the agent rejects a metrics port unless the agent has an identity", async () => {
  const { mesh, address } = await anAgent("metrics: none");
  expect(address).toBeUndefined();
  await expect(mesh.agent(undefined, "metrics: 127.0.0.1:0")).rejects.toThrow(
    "--metrics needs an identity: set WEIR_JOIN to a join token",
  );
});
