import { expect, test } from "vitest";
import { TestConsul } from "../../../../../test/support/control-plane/consul-listener.ts";
import { FakeCluster } from "../../../../../test/support/replication/fake-cluster.ts";

test("a deregistration during a partition also removes an older, failing registration of the same service", async () => {
  const cluster = new FakeCluster();
  const [one, two] = ["one", "two", "three"].map(
    (id) => new TestConsul(cluster.replica(id), cluster.clock),
  );
  const service = { Name: "web", Address: "10.0.0.1", Port: 80, Check: { TTL: "5s" } };
  await cluster.pass(6_000);
  cluster.network.partition(["one"], ["two", "three"]);
  await one?.put("/v1/agent/service/register", service);
  await cluster.pass(3_000);
  await two?.put("/v1/agent/service/register", { ...service, Port: 81 });
  await two?.put("/v1/agent/service/deregister/web");
  await cluster.pass(10_000);
  cluster.network.calm();
  await cluster.pass(15_000);
  expect(await two?.get("/v1/health/service/web")).toMatchObject({ status: 200, body: [] });
});
