import { once } from "node:events";
import { createServer } from "node:net";
import { test as anyTest, expect, onTestFinished } from "vitest";
import { EndpointConnection } from "../../../src/proxy/connections/endpoint-connection.ts";
import { IS_LINUX } from "../../support/harness/requirements.ts";
import { echoSocket, startTcpService } from "../../support/proxy/tcp-service.ts";

const test = anyTest.runIf(IS_LINUX);

/** Opens a connection, and closes it first, which leaves its local port in TIME_WAIT. Resolves with that port. */
function connectOnce(port: number, sourceAddress: string): Promise<number> {
  const address = { kind: "ip", value: "127.0.0.1" } as const;
  const target = { address, port, protocol: "tcp", key: "db", sourceAddress } as const;
  return new Promise((resolve, reject) => {
    let localPort = 0;
    new EndpointConnection(target, 20_000, {
      connected(connection) {
        localPort = connection.socket.localPort ?? 0;
        connection.end();
      },
      closed: (_, error) => (error ? reject(error) : setImmediate(resolve, localPort)),
    });
  });
}

test("consecutive connections from a source address occupy few local ports", async () => {
  const { port } = await startTcpService(echoSocket);
  const ports = new Set<number>();
  for (let i = 0; i < 50; i++) ports.add(await connectOnce(port, "127.0.0.21"));
  expect(ports.size).toBeLessThan(5);
});

test("the proxy connects from another source port when a program has bound the port that it used before", async () => {
  const { port } = await startTcpService(echoSocket);
  const first = await connectOnce(port, "127.0.0.22");
  const other = createServer().listen(first, "127.0.0.22");
  onTestFinished(() => void other.close());
  await once(other, "listening");
  expect(await connectOnce(port, "127.0.0.22")).not.toBe(first);
});
