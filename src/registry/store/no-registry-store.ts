import type { MeshError } from "../../shared/core/mesh-error.ts";
import type { RegistryStore } from "./registry-store.ts";

/** A server without a state directory starts empty, and its clients register again. */
export const noRegistryStore: RegistryStore = {
  keepsNothing: true,
  load: () => ({ header: undefined, records: [], journal: [], problems: [] }),
  appendJournal: () => Promise.resolve(),
  writeSnapshot: () => Promise.resolve(),
  close: () => Promise.resolve(),
};

/**
 * Fails an operator's drains and evictions, as a full disk does. What clients do themselves succeeds, because they repeat
 * it after a restart. That includes the drain of a stopping process, which has no `drainedAtMs`.
 */
export function unwritableRegistryStore(refusal: MeshError): RegistryStore {
  return {
    ...noRegistryStore,
    appendJournal: (entry) =>
      entry.kind === "evict" || (entry.kind === "drain" && entry.drainedAtMs !== undefined)
        ? Promise.reject(refusal)
        : Promise.resolve(),
  };
}
