import { once } from "node:events";
import { expect, onTestFinished, test } from "vitest";
import { serverConfigFrom } from "../../../src/apps/control-plane/config.ts";
import { runServer } from "../../../src/apps/control-plane/main.ts";
import {
  type HealthCheckResponse,
  HealthClient,
  type HealthListResponse,
  HealthCheckResponse_ServingStatus as Status,
} from "../../../src/gen/grpc/health/v1/health.ts";
import { HealthRegistry } from "../../../src/shared/grpc/server/health.ts";
import { fromServiceError } from "../../../src/shared/grpc/status.ts";
import {
  connectTestClient,
  startTestGrpcServer,
} from "../../support/control-plane/grpc-test-server.ts";

async function start() {
  const registry = new HealthRegistry();
  const address = await startTestGrpcServer([registry.service()]);
  return { registry, client: connectTestClient(HealthClient, address) };
}

function check(client: HealthClient, service: string): Promise<HealthCheckResponse> {
  return new Promise((resolve, reject) => {
    client.check({ service }, (error, response) =>
      error === null ? resolve(response) : reject(fromServiceError(error)),
    );
  });
}

function list(client: HealthClient): Promise<HealthListResponse> {
  return new Promise((resolve, reject) => {
    client.list({}, (error, response) => (error === null ? resolve(response) : reject(error)));
  });
}

test.each(["", "weir.v1.RegistryService", "weir.v1.DiscoveryService", "weir.v1.AdminService"])(
  "the health status of '%s' is SERVING until the server drains",
  async (service) => {
    const { registry, client } = await start();
    expect(await check(client, service)).toEqual({ status: Status.SERVING });
    registry.set(false);
    expect(await check(client, service)).toEqual({ status: Status.NOT_SERVING });
  },
);

test("a health check of an unknown service fails with an error that lists the known services", async () => {
  const { client } = await start();
  const refused = check(client, "weir.v1.Nothing");
  await expect(refused).rejects.toMatchObject({ code: "SERVICE_NOT_FOUND" });
  await expect(refused).rejects.toThrow(/"weir.v1.Nothing" .*weir.v1.RegistryService/);
});

test("the health List method returns all services", async () => {
  const { client } = await start();
  const { statuses } = await list(client);
  expect([...statuses.keys()].sort()).toEqual([
    "",
    "weir.v1.AdminService",
    "weir.v1.DiscoveryService",
    "weir.v1.PolicyService",
    "weir.v1.RegistryService",
  ]);
});

test("a health Watch sends the current status and each change, and ends at shutdown", async () => {
  const { registry, client } = await start();
  const watch = client.watch({ service: "" });
  const seen: number[] = [];
  watch.on("data", ({ status }: HealthCheckResponse) => seen.push(status));
  await once(watch, "data");
  registry.set(true);
  registry.set(false);
  await once(watch, "data");
  registry.end();
  await once(watch, "end");
  expect(seen).toEqual([Status.SERVING, Status.NOT_SERVING]);
});

test("a health Watch of an unknown service stays open and reports SERVICE_UNKNOWN", async () => {
  const { client } = await start();
  const watch = client.watch({ service: "weir.v1.Nothing" });
  watch.on("error", () => undefined);
  const [response] = await once(watch, "data");
  expect(response).toEqual({ status: Status.SERVICE_UNKNOWN });
  watch.cancel();
});

test("a replica that has not caught up with its peers is not serving yet", async () => {
  const flags = {
    listen: "127.0.0.1:0",
    admin: "127.0.0.1:0",
    replicaId: "r1",
    // No NATS server listens on this port, so the replica waits ten seconds for its peers.
    nats: "nats://127.0.0.1:1",
  };
  const server = await runServer(serverConfigFrom({ flags, env: {} }).settings, "test");
  onTestFinished(() => server.stop());
  const client = connectTestClient(HealthClient, server.grpcAddress);
  expect(await check(client, "")).toEqual({ status: Status.NOT_SERVING });
});

test("a health Watch is ended when its client does not keep up with the changes", async () => {
  const { registry, client } = await start();
  const watch = client.watch({ service: "" });
  await once(watch, "data");
  const ended = once(watch, "end");
  watch.resume();
  // No message can be flushed during this synchronous loop.
  for (let i = 0; i < 100; i++) registry.set(i % 2 === 1);
  await ended;
});
