import { setTimeout as delay } from "node:timers/promises";
import { ControlPlaneClient } from "../../src/client/control-plane-client.ts";
import { createClientDependencies } from "../../src/client/system-dependencies.ts";
import { loadIdentity } from "../../src/identity/member/open-identity.ts";
import { VersionVector } from "../../src/shared/core/version-vector.ts";
import { systemClock as clock } from "../../src/shared/timing/system-clock.ts";
import type { Region } from "../../test/e2e/regions/region.ts";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { quietLog as log, watchedTable } from "../memory/watched-table.ts";
import { SERVICES, serviceName } from "../register/instances.ts";
import { CHANGE_LABEL, INSTANCES, instanceAt, LARGE, type Register } from "./exported-fleet.ts";

const PAUSE_MS = 40;

/** Watches all imports with an agent's table, and resolves when it is complete. @returns the arrival time of each change */
export async function watchImports(importer: Region): Promise<ReadonlyMap<number, number>> {
  const names = ["large", ...Array.from({ length: SERVICES }, (_, i) => serviceName(i))].map(
    (name) => `${name}--us`,
  );
  const [arrivals, known] = [new Map<number, number>(), new Set<string>()];
  const services = watchedTable(names, ({ upserts }) => {
    for (const { id, metadata } of upserts) {
      const change = Number(metadata.get(CHANGE_LABEL));
      known.add(id);
      if (!arrivals.has(change)) arrivals.set(change, performance.now());
    }
  });
  const member = await loadIdentity({
    addresses: importer.servers,
    clock,
    log,
    folder: importer.path("watcher"),
    join: await importer.token(["web"]),
  });
  const client = new ControlPlaneClient(
    importer.servers,
    createClientDependencies({ member }, "bench", log),
  );
  const watch = client.watch(
    { agentId: "watcher", isDataPlane: true, failsOver: true },
    { services, seen: new VersionVector() },
  );
  importer.environment.stage.onClose(() => watch.stop());
  watch.start();
  await waitUntil("the watcher has all instances", () => known.size === INSTANCES);
  return arrivals;
}

/** Changes instances at a fixed rate, alternately in the large service and in another. @returns the sorted latencies */
export async function measureChanges(
  register: Register,
  arrivals: ReadonlyMap<number, number>,
  count: number,
): Promise<number[]> {
  const latencies: Promise<() => number>[] = [];
  for (let change = 1; change <= count; change++) {
    const sentAtMs = performance.now();
    const latency = (): number => (arrivals.get(change) ?? Number.NaN) - sentAtMs;
    latencies.push(
      register([instanceAt((change % 2) * LARGE + (change >> 1), change)]).then(() => latency),
    );
    await delay(PAUSE_MS);
  }
  const readers = await Promise.all(latencies);
  await waitUntil("all changes have arrived", () => arrivals.size > count);
  return readers.map((read) => read()).sort((a, b) => a - b);
}
