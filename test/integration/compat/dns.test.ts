import { spawnSync } from "node:child_process";
import { Resolver } from "node:dns/promises";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { markedCodeBlocksIn } from "../../support/docs/text-fences.ts";
import { freeAddress, freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aControlPlaneServer, aServer, registerEndpoint } from "../../support/mesh/mesh.ts";
import { runCommand } from "../../support/programs/run-command.ts";
import { sendRequestTo } from "../../support/proxy/http-client.ts";

/** Tests DNS with unmodified third-party clients. */

const hasDig = spawnSync("dig", ["-v"]).status === 0;

const HAPROXY = ["/usr/sbin/haproxy", "/usr/local/sbin/haproxy", "/opt/homebrew/bin/haproxy"].find(
  (path) => existsSync(path),
);

/** Starts a control plane that serves DNS, with a local instance of `orders` on each of `ports`. */
async function aMeshWith(ports: readonly number[], settings: object = {}) {
  const {
    address,
    adminAddress,
    compatListeners: { dns: dnsAddress = "" },
  } = await aControlPlaneServer({ dns: await freeAddress(), ...settings });
  for (const port of ports) await registerEndpoint(address, `o-${port}`, port);
  const resolver = new Resolver();
  resolver.setServers([dnsAddress]);
  return { address, adminAddress, dnsAddress, resolver };
}

test("Node's resolver finds instances by Weir and Consul DNS names", async () => {
  const { resolver, adminAddress } = await aMeshWith([8081, 8082]);
  expect(await resolver.resolve4("orders.weir")).toEqual(["127.0.0.1"]);
  const records = await resolver.resolveSrv("orders.service.dc1.consul");
  expect(records.map(({ port }) => port).sort()).toEqual([8081, 8082]);
  expect(await resolver.resolve4(records[0]?.name ?? "")).toEqual(["127.0.0.1"]);
  await expect(resolver.resolve4("none.weir")).rejects.toMatchObject({ code: "ENOTFOUND" });
  await expect(resolver.resolve6("orders.weir")).rejects.toMatchObject({ code: "ENODATA" });
  await expect(resolver.resolve4("example.com")).rejects.toMatchObject({ code: "EREFUSED" });
  const metrics = await (await fetch(`http://${adminAddress}/metrics`)).text();
  expect(metrics).toContain('weir_dns_answers_total{code="REFUSED"}');
});

test.each([
  [{}, "dc1", "dc2"],
  [{ datacenter: "eu-west" }, "EU-West", "dc1"],
])("with the settings %o, a name in %s resolves, and none in %s", async (settings, own, other) => {
  const { resolver } = await aMeshWith([8081], settings);
  for (const suffix of ["consul", "dc.consul"]) {
    await expect(resolver.resolve4(`orders.service.${other}.${suffix}`)).rejects.toMatchObject({
      code: "ENOTFOUND",
    });
    expect(await resolver.resolve4(`orders.service.${own}.${suffix}`)).toEqual(["127.0.0.1"]);
  }
  expect(await resolver.resolve4("orders.service.consul")).toEqual(["127.0.0.1"]);
});

test("an unsettled replica answers SERVFAIL instead of NXDOMAIN for an unknown name", async () => {
  const {
    compatListeners: { dns: dnsAddress = "" },
  } = await aControlPlaneServer({ dns: await freeAddress(), settleAfter: "1h" });
  const resolver = new Resolver();
  resolver.setServers([dnsAddress]);
  await expect(resolver.resolve4("orders.weir")).rejects.toMatchObject({ code: "ESERVFAIL" });
});

test.skipIf(!hasDig)(
  "dig receives a response that is too large for UDP over TCP [full]",
  async () => {
    const ports = Array.from({ length: 40 }, (_, i) => 9_000 + i);
    const { dnsAddress } = await aMeshWith(ports);
    const at = ["@127.0.0.1", "-p", dnsAddress.split(":").at(-1) ?? ""];
    const stdout = await runCommand("dig", [...at, "+short", "SRV", "_orders._tcp.service.consul"]);
    const lines = stdout.split("\n").filter((line) => line.startsWith("0 25600 "));
    expect(lines.map((line) => Number(line.split(" ")[2])).sort()).toEqual(ports);
    const whole = await runCommand("dig", [...at, "SOA", "weir"]);
    expect(whole).toContain("status: NOERROR");
    expect(whole).not.toContain("malformed");
  },
);

test.skipIf(HAPROXY === undefined)(
  "HAProxy, configured as documented, follows added and removed instances through DNS [full]",
  async () => {
    const named = (name: string) => aServer((_request, response) => response.end(name));
    const [{ port: a }, { port: b }] = [await named("a"), await named("b")];
    const { address, dnsAddress } = await aMeshWith([a]);
    const port = await freePort();
    const documented = markedCodeBlocksIn("docs/tasks/dns.md", "dns").get("haproxy") ?? "";
    const file = join(scratchFolder(), "haproxy.cfg");
    writeFileSync(
      file,
      `defaults
  mode http
  timeout connect 5s
  timeout client 5s
  timeout server 5s
frontend all
  bind 127.0.0.1:${port}
  default_backend orders
${documented.replace("127.0.0.1:8600", dnsAddress)}`,
    );
    new RunningProcess(HAPROXY ?? "", ["-db", "-f", file], {});
    const answering = async (): Promise<string> => {
      const answers = [];
      for (let i = 0; i < 6; i++) answers.push(await sendRequestTo({ port }));
      return [...new Set(answers.map(({ status, body }) => `${status} ${body}`))].sort().join();
    };
    const becomes = (what: string) => waitUntil(what, async () => (await answering()) === what);
    await becomes("200 a");
    const api = await registerEndpoint(address, "o-b", b);
    await becomes("200 a,200 b");
    const registrationId = `o-${a}-process`;
    const lease = { namespace: "default", service: "orders", instanceId: `o-${a}`, registrationId };
    await api.registry.deregister({ lease });
    await becomes("200 b");
  },
);
