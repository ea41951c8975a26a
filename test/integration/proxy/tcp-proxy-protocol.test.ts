import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { expect, test } from "vitest";
import { encodeProxyHeader } from "../../../src/proxy/tcp/proxy-protocol.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { RunningProcess } from "../../support/harness/running-process.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { waitUntilProxyIdle } from "../../support/proxy/nothing-left.ts";
import { proxyToPorts, type TestProxy } from "../../support/proxy/proxy.ts";
import {
  echoSocket,
  readUntilEnd,
  readUntilText,
  startTcpService,
} from "../../support/proxy/tcp-service.ts";
import { openTestTcpListener } from "../../support/proxy/tcp-test-listener.ts";
import { findNginx } from "../../support/third-party/nginx.ts";

/** Builds the PROXY protocol header that a load balancer would send for `client`. */
function headerOf(client: string, port = 4_711): Buffer {
  return encodeProxyHeader({
    source: { address: client, port },
    destination: { address: "192.0.2.1", port: 5_432 },
  });
}

test("source hashing uses the client address from the PROXY protocol header", async () => {
  const services = [
    await startTcpService(echoSocket),
    await startTcpService(echoSocket),
    await startTcpService(echoSocket),
  ];
  const proxy = await proxyTo(services.map(({ port }) => port));
  const { open } = await openTestTcpListener(proxy, { acceptProxyProtocol: true });
  const chosen = async (client: string) => {
    const before = services.map(({ acceptedCount }) => acceptedCount);
    const socket = open();
    // Sends the header in two pieces, followed immediately by the client's first bytes.
    const bytes = Buffer.concat([headerOf(client), Buffer.from("hello")]);
    socket.write(bytes.subarray(0, 7));
    socket.write(bytes.subarray(7));
    expect(await readUntilText(socket, "hello")).toBe("hello");
    socket.end();
    return services.findIndex(({ acceptedCount }, i) => acceptedCount !== before[i]);
  };
  const clients = Array.from({ length: 20 }, (_, i) => `203.0.113.${i}`);
  const first: number[] = [];
  for (const client of clients) first.push(await chosen(client));
  expect(new Set(first).size).toBe(services.length);
  for (const [i, client] of clients.entries()) expect(await chosen(client)).toBe(first[i]);
  await waitUntilProxyIdle(proxy);
});

test.each([
  { says: "does not begin", bytes: "hello, database" },
  { says: "did not come", bytes: "" },
  { says: "ended before", bytes: "\r\n\r\n", isEnding: true },
])(
  "a connection without a complete PROXY header is reset, with a warning that contains $says",
  async ({ bytes, says, isEnding = false }) => {
    const service = await startTcpService(echoSocket);
    const proxy = await proxyTo([service.port]);
    const { open, warnings } = await openTestTcpListener(proxy, { acceptProxyProtocol: true });
    const socket = open();
    socket.write(bytes);
    if (isEnding) socket.end();
    await expect(readUntilEnd(socket)).rejects.toThrow("ECONNRESET");
    expect(warnings).toEqual([expect.objectContaining({ why: expect.stringContaining(says) })]);
    expect(service.acceptedCount).toBe(0);
  },
);

test.skipIf(findNginx() === undefined)(
  "nginx receives the client's address through the PROXY protocol",
  async () => {
    const proxy = await proxyTo([await nginxThatTells()]);
    const direct = await openTestTcpListener(proxy, { sendProxyProtocol: true });
    const behind = await openTestTcpListener(proxy, {
      acceptProxyProtocol: true,
      sendProxyProtocol: true,
    });
    const ask = "GET / HTTP/1.0\r\n\r\n";
    const socket = direct.open();
    socket.write(ask);
    const told = await readUntilText(socket, "client");
    expect(told).toContain(`client 127.0.0.1 ${socket.localPort} at ${direct.port}`);
    for (const client of ["203.0.113.7", "2001:db8::7"]) {
      const other = behind.open();
      other.write(Buffer.concat([headerOf(client), Buffer.from(ask)]));
      expect(await readUntilText(other, "client")).toContain(`client ${client} 4711 at 5432`);
    }
  },
);

async function proxyTo(ports: readonly number[]): Promise<TestProxy> {
  return proxyToPorts(ports, { settings: { policy: "source_hash" } }, "tcp");
}

/** Starts an nginx that requires a PROXY header and responds with the header's addresses. Returns its port. */
async function nginxThatTells(): Promise<number> {
  const folder = scratchFolder();
  const port = await freePort();
  mkdirSync(join(folder, "temp"));
  const paths = ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"];
  writeFileSync(
    join(folder, "nginx.conf"),
    `daemon off; master_process off; pid nginx.pid; error_log stderr;
    events {}
    http {
      access_log off;
      ${paths.map((path) => `${path}_temp_path temp/${path};`).join("\n")}
      server {
        listen 127.0.0.1:${port} proxy_protocol;
        return 200 "client $proxy_protocol_addr $proxy_protocol_port at $proxy_protocol_server_port";
      }
    }`,
  );
  const args = ["-p", folder, "-e", "stderr", "-c", "nginx.conf"];
  new RunningProcess(findNginx() ?? "", args, {});
  await waitUntil("nginx accepts", async () => {
    const socket = connect(port, "127.0.0.1");
    await once(socket, "connect");
    socket.destroy();
    return true;
  });
  return port;
}
