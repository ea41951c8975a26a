import { expect, test } from "vitest";
import { freeAddress } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aTerminal } from "../../support/programs/commands.ts";
import { startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

test.skipIf(findNatsServer() === undefined)(
  "every replica lists each change of a resource once, and a later replica lists only later changes",
  async () => {
    const nats = await startNatsServer({ hasJetStream: true });
    const { server, run, write } = aTerminal();
    const start = async (id: string) => {
      const [address, admin] = [await freeAddress(), await freeAddress()];
      const addresses = ["--listen", address, "--advertise", address, "--admin", admin];
      await server("--replica-id", id, "--state-dir", id, "--nats", nats.url, ...addresses);
      const changes = async () => {
        const events = (await (await fetch(`http://${admin}/events`)).json()) as Event[];
        return events.map(({ kind, service }) => `${kind} ${service}`);
      };
      const succeeds = (line: string) =>
        waitUntil(line, async () => (await run(`${line} --server ${address}`)).exit === 0);
      return { changes, succeeds };
    };
    const [a, b] = [await start("a"), await start("b")];
    write("p.yaml", "kind: Policy\nname: orders\nspec: { balancing: random }\n");
    await a.succeeds("apply -f p.yaml");
    const late = await start("c");
    await late.succeeds("diff -f p.yaml");
    await late.succeeds("delete policy orders");
    for (const replica of [a, b]) {
      await waitUntil(async () =>
        expect(await replica.changes()).toEqual(["deleted orders", "applied orders"]),
      );
    }
    expect(await late.changes()).toEqual(["deleted orders"]);
  },
);

interface Event {
  readonly kind: string;
  readonly service: string;
}
