import { expect, test } from "vitest";
import { aControlPlane } from "../../../../../test/support/control-plane/control-plane.ts";
import { ReplicaPair } from "../../../../../test/support/replication/replica-pair.ts";
import { eurekaApi } from "./eureka-api.ts";

test.each([
  ["has died, an instance without heartbeats expires although its port is open", true],
  ["may only be cut off, an instance stays while its port is open", false],
])("if the replica that owns a Eureka lease %s", async (_, isDead) => {
  const pair = new ReplicaPair();
  const prober = {
    probe: async ({ host }: { host: string }) =>
      isDead && host === "one"
        ? { ok: false, detail: "", isRefused: true as const }
        : { ok: true, detail: "" },
  };
  const apis = ["one", "two", "three"].map((replicaId) =>
    eurekaApi(
      aControlPlane(pair.clock, { replicaId, cluster: { ...pair.join(replicaId), prober } }).access
        .registry,
    ),
  );
  const ask = (at: number, method: string, path: string, body = "") =>
    apis[at]?.({
      method,
      path: path.split("/"),
      body,
      query: new URLSearchParams(),
      accept: "json",
      acceptsGzip: false,
      caller: { name: "anonymous", peer: "test" },
      signal: new AbortController().signal,
    });
  await pair.pass(6_000);
  for (const [at, hostName] of ["10.0.0.1", "10.0.0.2", "10.0.0.3"].entries()) {
    const instance = { hostName, port: 80, leaseInfo: { durationInSecs: 9 } };
    await ask(at === 0 ? 0 : 1, "POST", "apps/WEB", JSON.stringify({ instance }));
  }
  await pair.pass(1_000);
  pair.network.kill("one");
  for (let second = 0; second < 60; second += 3) {
    for (const id of ["10.0.0.2", "10.0.0.3"]) await ask(1, "PUT", `apps/WEB/${id}`);
    await pair.pass(3_000);
  }
  const { application } = JSON.parse(String((await ask(2, "GET", "apps/WEB"))?.body));
  const hosts = ["10.0.0.1", "10.0.0.2", "10.0.0.3"].slice(isDead ? 1 : 0);
  expect(application.instance).toMatchObject(hosts.map((hostName) => ({ hostName })));
});
