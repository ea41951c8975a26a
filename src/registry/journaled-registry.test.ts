import { expect, test } from "vitest";
import { TestConsul } from "../../test/support/control-plane/consul-listener.ts";
import { aControlPlane } from "../../test/support/control-plane/control-plane.ts";
import { ReplicaPair } from "../../test/support/replication/replica-pair.ts";
import { noRegistryStore } from "./store/no-registry-store.ts";

test.each(["owner", "other"])(
  "a deregistration sent to the %s replica is written once to the owner's journal",
  async (taker) => {
    const pair = new ReplicaPair();
    const kinds: string[] = [];
    const appendJournal = async ({ kind }: { kind: string }) => void kinds.push(kind);
    const store = { ...noRegistryStore, appendJournal };
    const cluster = pair.join("owner");
    const owner = new TestConsul(
      aControlPlane(pair.clock, { replicaId: "owner", cluster, store }),
      pair.clock,
    );
    const other = new TestConsul(pair.start("other"), pair.clock);
    await pair.pass(1_000);
    await owner.put("/v1/agent/service/register", { ID: "a", Name: "web", Port: 80 });
    await pair.pass(1_000);
    await (taker === "owner" ? owner : other).put("/v1/agent/service/deregister/a");
    await pair.pass(1_000);
    expect(kinds).toEqual(["register", "deregister"]);
  },
);
