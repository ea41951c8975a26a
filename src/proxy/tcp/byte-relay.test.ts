import { Socket } from "node:net";
import { expect, onTestFinished, test } from "vitest";
import { startTcpService } from "../../../test/support/proxy/tcp-service.ts";
import { EndpointConnection } from "../connections/endpoint-connection.ts";
import { ByteRelay } from "./byte-relay.ts";

/** A client that never reads. */
class DeafClient extends Socket {
  override _write(): void {}
}

test("a client that does not read its remaining data is disconnected after the idle timeout", async () => {
  const { port } = await startTcpService((socket) => socket.end("the rest").resume());
  const client = new DeafClient();
  onTestFinished(() => void client.destroy());
  const end = await new Promise<string>((resolve, reject) => {
    const target = { address: { kind: "ip", value: "127.0.0.1" }, port, protocol: "tcp" } as const;
    new EndpointConnection({ ...target, key: "a" }, 10_000, {
      connected: (connection) => {
        new ByteRelay(client, connection, resolve);
        client.emit("end");
      },
      closed: (_connection, error) => void (error !== undefined && reject(error)),
    });
  });
  expect(end).toBe("responded");
  expect(client.destroyed).toBe(false);
  // Node emits this event after the socket's idle timeout.
  expect(client.timeout).toBe(300_000);
  client.emit("timeout");
  expect(client.destroyed).toBe(true);
});
