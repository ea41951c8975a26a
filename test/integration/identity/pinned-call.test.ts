import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { connect, createServer, type Socket } from "node:net";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { expect, onTestFinished, test } from "vitest";
import { IdentityServiceService } from "../../../src/gen/weir/v1/identity.ts";
import { readJoinToken } from "../../../src/identity/core/token-text.ts";
import { callPinned } from "../../../src/identity/member/identity-client.ts";
import { isPlainReplicaChain } from "../../../src/identity/tls/replica-chain.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { TestCa } from "../../support/identity/certificates.ts";
import { certified, portOf } from "../../support/identity/outside-server.ts";
import { startSecureCluster } from "../../support/identity/secure-cluster.ts";

async function startCluster() {
  const cluster = await startSecureCluster();
  const { pin } = readJoinToken(await cluster.token("service", ["default/orders"]));
  const roots = await callPinned(cluster.address, pin, (api) => api.getRoots({}));
  return { cluster, pin, roots };
}

/** Starts a server that repeats the cluster's public roots, and counts its calls. */
async function startImpostor(roots: object, pair: { cert: Buffer; key: Buffer }) {
  const seen = { calls: 0 };
  const server = new Server();
  server.addService(
    { getRoots: IdentityServiceService.getRoots },
    {
      getRoots(_: unknown, respond: (error: null, value: object) => void) {
        seen.calls += 1;
        respond(null, roots);
      },
    },
  );
  const tls = ServerCredentials.createSsl(null, [{ cert_chain: pair.cert, private_key: pair.key }]);
  const port = await new Promise<number>((resolve) =>
    server.bindAsync("127.0.0.1:0", tls, (_, bound) => resolve(bound)),
  );
  onTestFinished(() => server.forceShutdown());
  return { seen, port };
}

/** Relays the first connection to the first port, and all others to the last one. */
async function startRelay(...ports: number[]) {
  const sockets: Socket[] = [];
  const relay = createServer((near) => {
    const far = connect(ports[sockets.length] ?? ports.at(-1) ?? 0, "127.0.0.1");
    sockets.push(near);
    for (const one of [near, far]) one.on("error", () => undefined);
    near.on("close", () => far.destroy());
    near.pipe(far).pipe(near);
  });
  return { sockets, address: `127.0.0.1:${await portOf(relay)}` };
}

const portIn = (address: string) => Number(address.split(":").at(-1));

test("a pinned call needs one connection [full]", async () => {
  const { cluster, pin, roots } = await startCluster();
  const { sockets, address } = await startRelay(portIn(cluster.address));
  expect(await callPinned(address, pin, (api) => api.getRoots({}))).toEqual(roots);
  expect(sockets).toHaveLength(1);
});

test("a server that only repeats the pinned roots gets no call, even with a member's certificate [full]", async () => {
  const { cluster, pin, roots } = await startCluster();
  const [{ cert, key }] = (await cluster.member("service", "default/orders")).svids();
  const ofMember = { cert: Buffer.from(cert), key: Buffer.from(key) };
  for (const pair of [certified("DNS:control-plane.weir").pair, ofMember]) {
    const { seen, port } = await startImpostor(roots, pair);
    const calling = callPinned(`127.0.0.1:${port}`, pin, (api) => api.getRoots({}));
    await expect(calling).rejects.toThrow(/certificate/);
    expect(seen.calls).toBe(1);
  }
});

test("a chain under a team's own root is left to the TLS handshake, which knows its constraints", () => {
  const folder = scratchFolder();
  const root = new TestCa(folder, "root");
  const sibling = new TestCa(folder, "sibling", root);
  const leaf = new X509Certificate(
    readFileSync(sibling.issue({ names: "DNS:control-plane.weir" }).cert),
  );
  Object.defineProperty(leaf, "issuerCertificate", { value: new X509Certificate(sibling.pem) });
  expect(isPlainReplicaChain(leaf, root.pem, Date.now())).toBe(false);
});

test("a pinned call does not go to another server after the verified connection has broken [full]", async () => {
  const { cluster, pin, roots } = await startCluster();
  const { seen, port } = await startImpostor(roots, certified("DNS:control-plane.weir").pair);
  const { sockets, address } = await startRelay(portIn(cluster.address), port);
  const calling = callPinned(address, pin, async (api) => {
    sockets[0]?.destroy();
    // The first call may fail on the broken connection. The next one makes the channel reconnect.
    return api.getRoots({}).catch(() => api.getRoots({}));
  });
  await expect(calling).rejects.toMatchObject({ code: "UNREACHABLE" });
  expect(sockets.length).toBeGreaterThan(1);
  expect(seen.calls).toBe(0);
});
