import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { connect } from "nats";
import { describe, expect, onTestFinished, test } from "vitest";
import { serviceKey } from "../../../src/shared/core/names.ts";
import { policyChange } from "../../support/control-plane/policy-changes.ts";
import { createNatsStore } from "../../support/control-plane/resource-stores.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startNatsCluster } from "../../support/replication/nats-cluster.ts";
import { findNatsServer, type NatsServerProcess } from "../../support/replication/nats-server.ts";

/** Allows for elections, and for NATS to retry the removal of a consumer after up to 60 s and then 120 s. */
const LIMIT_MS = 240_000;
const BUCKET = "quorum";
const STREAM = `KV_${BUCKET}`;

async function clientOf(servers: readonly NatsServerProcess[]) {
  const connection = await connect({ servers: servers.map(({ url }) => url) });
  onTestFinished(() => connection.close());
  return { connection, manager: await connection.jetstreamManager({ checkAPI: false }) };
}

async function storeAt(server: NatsServerProcess) {
  const path = join(scratchFolder(), "copy");
  const store = createNatsStore({ server, path }, { bucket: BUCKET, replicas: 3 });
  await waitUntil("the store is writable", () => store.state.isWritable, { timeoutMs: LIMIT_MS });
  return store;
}

/** Separates the server called `name` from the others. `startNatsCluster` names its servers n0, n1 and n2. */
function split(servers: readonly NatsServerProcess[], name: string | undefined) {
  const survivor = servers.find((_, index) => name === `n${index}`);
  if (survivor === undefined) throw new Error(`no server is named ${name}`);
  return { survivor, others: servers.filter((server) => server !== survivor) };
}

describe.skipIf(findNatsServer() === undefined)("a NATS cluster that loses its quorum", () => {
  test("without a NATS quorum, repeated writes to the surviving stream leader fail with a quorum error instead of a conflict", async () => {
    const servers = await startNatsCluster();
    await storeAt(split(servers, "n0").survivor);
    const { cluster } = await (await clientOf(servers)).manager.streams.info(STREAM);
    const { survivor, others } = split(servers, cluster?.leader);
    const store = await storeAt(survivor);
    for (const server of others) await server.kill();
    for (const balancing of ["random", "peak_ewma"]) {
      const written = store.write(policyChange(serviceKey("default", "orders"), balancing));
      await expect(written).rejects.toThrow(/did not confirm.*(majority|quorum)/);
    }
  });

  // After a lost quorum, NATS 2.10 deletes only its local consumer. The consumer's assignment remains, so /healthz
  // fails with "consumer not found".
  test("an unused JetStream consumer is removed even if its creation is repeated after a NATS outage", async () => {
    const servers = await startNatsCluster();
    const store = await storeAt(split(servers, "n0").survivor);
    const consumers = await (await clientOf(servers)).manager.consumers.list(STREAM).next();
    const watch = consumers.find(({ push_bound }) => push_bound);
    if (watch === undefined) throw new Error("the store has no watch");
    const { survivor, others } = split(servers, watch.cluster?.leader);
    const { connection } = await clientOf([survivor]);
    const interest = connection.subscribe(watch.config.deliver_subject ?? "");
    await connection.flush();
    await store.close();
    for (const server of others) await server.kill();
    // Wait until the surviving NATS server steps down (20 s). It tries to remove the consumer 5 s after the
    // unsubscribe, and that request is then lost.
    await delay(22_000);
    interest.unsubscribe();
    await delay(8_000);
    for (const server of others) await server.start();
    const request = async (action: string, body: object) => {
      const response = await connection.request(
        `$JS.API.CONSUMER.${action}.${STREAM}`,
        JSON.stringify(body),
      );
      return response.json<{ error?: object; consumers?: string[] }>();
    };
    await waitUntil(
      "the creation is repeated",
      async () => {
        const config = { ...watch.config, name: watch.name };
        return (await request("CREATE", { stream_name: STREAM, config })).error === undefined;
      },
      { timeoutMs: LIMIT_MS },
    );
    await waitUntil(
      "the assignment is removed",
      async () => {
        const { error, consumers: names } = await request("NAMES", {});
        return error === undefined && !names?.includes(watch.name);
      },
      { timeoutMs: LIMIT_MS },
    );
  });
});
