/** Callers that subscribe to all services, from their start until their first requests have succeeded. */
import { setTimeout as delay } from "node:timers/promises";
import { Fixture } from "../../../test/support/harness/fixture.ts";
import type { Server } from "../../processes.ts";
import { expectAmong } from "../answers.ts";
import { call } from "../clients/http.ts";
import { allEnded } from "../measure-row.ts";
import { usageOf } from "../meters.ts";
import { RHYTHMS, type Row } from "../row.ts";
import { addressesOf } from "../setup/catalog.ts";
import type { Mesh } from "../setup/mesh.ts";

/** An agent saves its cache within this time. Without the wait, only the slower start would include that work. */
const FIRST_SAVE_MS = 2_500;

function start(name: string, untilReady: (mesh: Mesh) => Promise<Server>): Row<Mesh> {
  return {
    name,
    kind: "linear",
    serving: ["replica"],
    rhythm: RHYTHMS.once,
    async run(mesh) {
      const fixture = new Fixture();
      try {
        const caller = await fixture.enter(() => untilReady(mesh));
        await allEnded(
          mesh.catalog.sample.map(async (service) =>
            expectAmong(await call(caller.address, service.name), addressesOf(service)),
          ),
        );
        await delay(FIRST_SAVE_MS);
        return usageOf([caller]);
      } finally {
        await fixture.close();
      }
    },
  };
}

export const START_ROWS: readonly Row<Mesh>[] = [
  start("agent_start", (mesh) => mesh.startAgent(false)),
  start("library_start", ({ stage, replica }) => stage.product.startLibrary(replica.address)),
];
