import { ResourceHistory } from "../../src/apps/control-plane/resources/core/resource-history.ts";
import type { ResourceStore } from "../../src/apps/control-plane/resources/resource-store.ts";
import type { SimProcess } from "./sim-process.ts";

/** The delay before a store change reaches a replica's memory. */
const FOLLOW_MS = 3;

/** Returns one process's delayed view of the store. JetStream is not simulated, so the store never fails. */
export function delayedStoreView(store: ResourceStore, process: SimProcess): ResourceStore {
  const history = new ResourceHistory([...store.history.revisions()]);
  return {
    identity: 0,
    history,
    state: store.state,
    content: () => store.content(),
    write: (change) => store.write(change),
    watch: (listener) =>
      store.watch((key) => {
        const revision = store.history.newest(key);
        process.clock.after(FOLLOW_MS, () => {
          if (revision !== undefined) history.record(revision);
          listener(key);
        });
      }),
    close: async () => undefined,
  };
}
