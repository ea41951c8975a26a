import { connect, type Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { endpointAtPort, startProxy } from "../../support/proxy/proxy.ts";
import { readUntilText, startTcpService } from "../../support/proxy/tcp-service.ts";
import { openTestTcpListener } from "../../support/proxy/tcp-test-listener.ts";

const REQUEST = "GET / HTTP/1.1\r\nHost: orders.weir\r\n\r\n";
const RESPONSE = "HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok";

async function pass(ms: number): Promise<void> {
  const endMs = performance.now() + ms;
  await waitUntil("the time has passed", () => performance.now() >= endMs);
}

test.each(["http1", "tcp"] as const)(
  "clients that close their unanswered %s connections count against a frozen primary, but do not move its traffic at once",
  async (protocol) => {
    let isFrozen = false;
    const serve = (socket: Socket) => socket.on("data", () => isFrozen || socket.write(RESPONSE));
    const [primary, backup] = [await startTcpService(serve), await startTcpService(serve)];
    const endpoints = [primary, backup].map(({ port }, priority) => ({
      ...endpointAtPort(`db-${priority}`, port, undefined, protocol),
      priority,
    }));
    const proxy = await startProxy(endpoints, {
      settings: { connectTimeoutMs: 1_000, requestTimeoutMs: 3_600_000 },
    });
    const { port } = protocol === "tcp" ? await openTestTcpListener(proxy) : proxy;
    const open = () => {
      const socket = connect(port, "127.0.0.1").on("error", () => undefined);
      onTestFinished(() => void socket.destroy());
      socket.write(REQUEST);
      return socket;
    };
    await readUntilText(open(), "ok");
    isFrozen = true;
    const clients = Array.from({ length: 5 }, open);
    await waitUntil(() => expect(primary.sockets.size).toBeGreaterThanOrEqual(5));
    await pass(1_100);
    for (const client of clients.splice(1)) client.destroy();
    await waitUntil(() => expect(proxy.service.candidates[0]?.failuresInARow).toBe(4));
    await pass(150);
    clients[0]?.destroy();
    await waitUntil(() => expect(proxy.service.loadOf("db-0")?.failuresInARow).toBe(5));
    expect(proxy.service.candidates[0]?.endpoint.id).toBe("db-0");
  },
);
