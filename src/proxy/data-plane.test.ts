import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import { expect, test } from "vitest";
import { anEndpoint, aSnapshot } from "../../test/support/client/endpoint-updates.ts";
import {
  FakeAttachSource,
  FakeLog,
  FakeWatchSource,
} from "../../test/support/client/fake-streams.ts";
import { FakeClock } from "../../test/support/determinism/fake-clock.ts";
import { scratchFolder } from "../../test/support/harness/scratch-folder.ts";
import { dataPlaneConfig } from "../../test/support/mesh/data-plane-config.ts";
import { createEndpointFile } from "../client/endpoint-file/endpoint-file.ts";
import type { AgentSnapshot, SavedAgentSnapshot } from "../client/last-known-good.ts";
import { NO_LOCALITY } from "../shared/core/instance.ts";
import { SAVE_RETRY_MS } from "../shared/timing/retried-save.ts";
import { DataPlane } from "./data-plane.ts";
import { parseLocalInstances } from "./local-instances.ts";
import { instanceSchema } from "./settings-schema.ts";

const EARLIER = { replicaId: "r1", epoch: 1, sequence: 10 };
const LATER = { replicaId: "r2", epoch: 1, sequence: 20 };

/** Starts a data plane that watches `orders` and saves its state to a fake disk. */
function started(disk: { saved: SavedAgentSnapshot | undefined }) {
  const clock = new FakeClock();
  const watchSource = new FakeWatchSource();
  const log = new FakeLog();
  const plane = new DataPlane(
    {
      id: () => "agent-1",
      config: dataPlaneConfig(["one:1"], ["orders"]),
      routes: [],
    },
    {
      softwareVersion: "1",
      clock,
      random: () => 0,
      log,
      newId: () => "p1",
      watchSource,
      attachSource: new FakeAttachSource(),
      prober: { probe: async () => ({ ok: true, detail: "" }) },
      lastKnownGood: {
        load: () => disk.saved,
        save: async (known: AgentSnapshot) => {
          disk.saved = { ...known, savedAtWallMs: 0 };
        },
      },
      retirePool: () => undefined,
      cutPool: () => undefined,
    },
  );
  plane.start();
  return { clock, watchSource, plane, log };
}

test("after a restart, an agent tells the server which replication positions it had already seen", async () => {
  const disk: { saved: SavedAgentSnapshot | undefined } = { saved: undefined };
  const { clock, watchSource } = started(disk);
  expect(watchSource.hellos).toMatchObject([{ seen: [] }]);
  watchSource.last.welcome();
  const positions = [EARLIER, LATER];
  watchSource.last.listener.update({ ...aSnapshot([anEndpoint("a")], { version: 1 }), positions });
  clock.advance(SAVE_RETRY_MS);
  await nextTurn();
  expect(disk.saved).toMatchObject({ positions });
  expect(started(disk).watchSource.hellos).toMatchObject([{ seen: positions }]);
});

test.each([
  [true, []],
  [false, ["a"]],
])(
  "after a restart without a control plane, a draining endpoint with maintenance %s leaves the candidates %j",
  async (isInMaintenance, ids) => {
    const disk: { saved: SavedAgentSnapshot | undefined } = { saved: undefined };
    const { clock, watchSource } = started(disk);
    watchSource.last.welcome();
    const endpoint = { ...anEndpoint("a"), state: "draining", isInMaintenance } as const;
    watchSource.last.listener.update(aSnapshot([endpoint], { version: 1 }));
    clock.advance(SAVE_RETRY_MS);
    await nextTurn();
    const file = createEndpointFile(join(scratchFolder(), "last-known-good"), clock, expect.fail);
    await file.save(disk.saved ?? expect.fail("nothing was saved"));
    const service = started({ saved: file.load() }).plane.table.lookup("default", "orders");
    expect([...(service?.loads ?? [])]).toHaveLength(1);
    expect(service?.candidates.map(({ endpoint }) => endpoint.id)).toEqual(ids);
  },
);

test("a unix socket endpoint is skipped with one warning until this process registers an instance on that socket", () => {
  const { watchSource, plane, log } = started({ saved: undefined });
  watchSource.last.welcome();
  const address = { kind: "unix", value: "/run/orders.sock" } as const;
  for (const version of [1, 2]) {
    const content = { ...anEndpoint("a", { weight: version }), address };
    watchSource.last.listener.update(aSnapshot([content], { version }));
  }
  const service = plane.table.lookup("default", "orders");
  expect(service?.candidates).toEqual([]);
  expect(log.linesWith("unixSockets")).toHaveLength(1);
  const settings = instanceSchema.parse({
    service: "orders",
    id: "a",
    address: "/run/orders.sock",
  });
  const [local] = parseLocalInstances([settings], "default", NO_LOCALITY).instances;
  if (local !== undefined) plane.add(local);
  expect(service?.candidates).toHaveLength(1);
});
