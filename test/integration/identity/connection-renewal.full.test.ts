import { once } from "node:events";
import { connect } from "node:net";
import { connect as connectTls } from "node:tls";
import { expect, onTestFinished, test, vi } from "vitest";
import { VerifiedPeer } from "../../../src/identity/tls/verified-peer.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { testAuthority } from "../../support/identity/test-identity.ts";
import {
  aMeshWithIdentities,
  closeAfterTest,
  TCP_DEFAULTS_YAML,
  TCP_LISTENER_YAML,
  waitForClose,
} from "../../support/mesh/joined-mesh.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { echoSocket, readUntilText, startTcpService } from "../../support/proxy/tcp-service.ts";

const HOUR_MS = 3_600_000;
const ca = await testAuthority();

/** Opens an echoing connection between two agents whose certificates last an hour. */
async function aConnection(kind: string) {
  const mesh = await aMeshWithIdentities();
  const identities = {
    web: await ca.identity("web", { holder: "web.1" }),
    orders: await ca.identity("orders", { holder: "orders.1" }),
  };
  const http = await aServer((_, response) => response.end());
  http.server.on("upgrade", (_, socket) => {
    socket
      .on("error", () => {})
      .write("HTTP/1.1 101 OK\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n");
    socket.pipe(socket);
  });
  if (kind === "TCP")
    await mesh.beside(
      identities.orders,
      (await startTcpService(echoSocket)).port,
      TCP_DEFAULTS_YAML,
    );
  else await mesh.beside(identities.orders, http.port);
  const web = await mesh.agent(identities.web, `${TCP_LISTENER_YAML}\ntimeouts: { connect: 20s }`);
  const [inbound = 0] = await web.sees();
  const socket = kind === "TCP" ? web.connect() : closeAfterTest(connect(web.port, "127.0.0.1"));
  socket.write(
    "GET / HTTP/1.1\r\nHost: orders.weir\r\nConnection: upgrade\r\nUpgrade: websocket\r\n\r\n",
  );
  await readUntilText(socket, "\r\n\r\n");
  const judged = vi.spyOn(VerifiedPeer.prototype, "hasSameHolderAs");
  onTestFinished(() => void vi.restoreAllMocks());
  return {
    socket,
    inbound,
    identities,
    async renew() {
      const next = (name: string) => ca.svids(name, { holder: `${name}.1`, lifeMs: 9 * HOUR_MS });
      identities.orders.change({ svids: await next("orders") });
      identities.web.change({ svids: await next("web") });
      // Applications cannot observe a renewal, so wait until the calling agent has checked the new certificate.
      await waitUntil(() =>
        expect(
          judged.mock.contexts.map((peer) => (peer as VerifiedPeer).identity.holder),
        ).toContain("orders.1"),
      );
    },
    /** Makes both agents re-check their connections as if `hours` had passed, and again after the grace period. */
    judgeAfter(hours: number) {
      const atMs = Date.now() + hours * HOUR_MS;
      for (const laterMs of [0, 10_000]) {
        const now = vi.spyOn(Date, "now").mockReturnValue(atMs + laterMs);
        for (const identity of Object.values(identities)) identity.change({});
        now.mockRestore();
      }
    },
  };
}

test.each(["TCP", "WebSocket"])(
  "a %s connection stays open past its certificates' expiry only if both agents renew their certificates",
  async (kind) => {
    const { socket, renew, judgeAfter } = await aConnection(kind);
    await renew();
    judgeAfter(2);
    socket.write("still open");
    expect(await readUntilText(socket, "still open")).toBe("still open");
    judgeAfter(10);
    await waitForClose(socket.on("end", () => socket.end()));
  },
);

test("a certificate renewal keeps only the renewing agent's connection open, not others with the old certificate", async () => {
  const { socket, inbound, identities, renew, judgeAfter } = await aConnection("TCP");
  const [{ cert, key }] = identities.web.svids();
  const options = { cert, key, rejectUnauthorized: false, ALPNProtocols: ["weir-tcp"] };
  const copy = closeAfterTest(connectTls(inbound, "127.0.0.1", options));
  copy.write("1");
  await once(copy, "data");
  await renew();
  judgeAfter(2);
  await waitForClose(copy);
  socket.write("still open");
  expect(await readUntilText(socket, "still open")).toBe("still open");
  identities.orders.change({ revoked: ["web"] });
  await waitForClose(socket);
});
