import { expect, onTestFinished, test } from "vitest";
import { z } from "zod";
import { weirGrpcServices } from "../../../src/api/grpc/weir-services.ts";
import { RESOURCE_KINDS } from "../../../src/apps/control-plane/features.ts";
import { resourceService } from "../../../src/apps/control-plane/resources/io/resource-server.ts";
import { updateEncoder } from "../../../src/discovery/wire/update.ts";
import { HealthRegistry } from "../../../src/shared/grpc/server/health.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { aControlPlane, aRegisterInput } from "../../support/control-plane/control-plane.ts";
import { startTestGrpcServer } from "../../support/control-plane/grpc-test-server.ts";
import { FakeClock } from "../../support/determinism/fake-clock.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { anAgent } from "../../support/mesh/agent.ts";
import { aTerminal } from "../../support/programs/commands.ts";

/** The complete definition of a new resource kind. The CLI and the agent need no change to support it. */
const GREETING = {
  name: "Greeting",
  description: "What a service says first.",
  schema: z.strictObject({ text: z.string(), times: z.int().min(1).default(1) }),
  isForAgents: true,
};

const resourcesAt = async (admin: string) =>
  ((await (await fetch(`http://${admin}/resources`)).json()) as { resources: object[] }).resources;

test("a resource of a new kind reaches the subscribed agents", async () => {
  const kinds = [...RESOURCE_KINDS, GREETING];
  const plane = aControlPlane(new FakeClock(), {
    kinds,
    clock: systemClock,
    encoder: updateEncoder,
  });
  onTestFinished(() => plane.stop());
  for (const service of ["orders", "carts"])
    plane.replica.register(aRegisterInput({ service, leaseMs: 300_000 }));
  const terminal = aTerminal();
  const others = [resourceService(plane.access.resources)];
  terminal.address = await startTestGrpcServer(
    weirGrpcServices({ ...plane.access, health: new HealthRegistry(), others }),
  );
  const stateDir = scratchFolder();
  const agent = await anAgent(terminal.address, "subscribe: [orders]", { stateDir });
  await waitUntil(
    "the agent watches",
    async () => (await fetch(`http://${agent.adminAddress}/ready`)).ok,
  );

  terminal.write(
    "mesh/orders.yaml",
    "kind: Greeting\nname: orders\nspec: { text: 1.10, times: '2' }\n",
  );
  terminal.write(
    "mesh/more/carts.json",
    '{ "kind": "greeting", "name": "carts", "spec": { "text": "hi" } }',
  );
  terminal.write("mesh/.hidden.yaml", "not: read");
  expect(await terminal.run("apply -f mesh --dry-run")).toMatchObject({
    exit: 0,
    out: expect.stringContaining("created (dry run)"),
  });
  expect((await terminal.run("apply -f mesh --wait")).out).toBe(
    "Greeting default/carts created (revision 1)\nGreeting default/orders created (revision 2)\nevery agent has it (1 agent)\n",
  );
  const first = {
    kind: "Greeting",
    namespace: "default",
    name: "orders",
    revision: 2,
    spec: { text: "1.10", times: 2 },
  };
  expect(await resourcesAt(agent.adminAddress)).toEqual([first]);

  const { out: stored } = await terminal.run("get greeting orders");
  terminal.write("edit.yaml", stored.replace("times: 2", "times: 3"));
  expect(await terminal.run("diff -f edit.yaml")).toMatchObject({
    exit: 1,
    out: "Greeting default/orders\n- spec.times: 2\n+ spec.times: 3\n",
  });
  expect((await terminal.run("apply -f edit.yaml")).exit).toBe(0);
  expect(await terminal.run("apply -f edit.yaml")).toMatchObject({
    exit: 6,
    err: expect.stringContaining("ETAG_MISMATCH"),
  });
  terminal.write("edit.yaml", "kind: Greeting\nname: orders\nspec: { text: a, times: 0 }\n");
  expect(await terminal.run("apply -f edit.yaml")).toMatchObject({
    exit: 2,
    err: expect.stringContaining("edit.yaml: spec.times"),
  });
  expect((await terminal.run("delete greeting orders --wait")).exit).toBe(0);
  expect(await resourcesAt(agent.adminAddress)).toEqual([]);
  expect((await terminal.run("get greeting orders")).exit).toBe(3);
  expect((await terminal.run("rollback greeting orders 2 --wait")).exit).toBe(0);
  const { revisions } = JSON.parse(
    (await terminal.run("get greeting orders --history -o json")).out,
  );
  expect(revisions).toMatchObject([{ revision: 5 }, { spec: null }, { spec: { times: 3 } }, first]);
  terminal.write("all.yaml", (await terminal.run("get -o yaml")).out);
  expect(await terminal.run("diff -f all.yaml")).toMatchObject({ exit: 0, out: "" });
  expect((await terminal.run("schema")).out).toContain(GREETING.description);

  await agent.stop();
  const alone = await anAgent(`127.0.0.1:${await freePort()}`, "subscribe: [orders]", { stateDir });
  expect(await resourcesAt(alone.adminAddress)).toEqual([{ ...first, revision: 5 }]);
});
