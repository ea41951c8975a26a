import type { RegistryStore } from "./registry-store.ts";

/** A server without a state directory starts empty, and its clients register again. */
export const noRegistryStore: RegistryStore = {
  keepsNothing: true,
  load: () => ({ header: undefined, records: [], journal: [], problems: [] }),
  appendJournal: () => Promise.resolve(),
  writeSnapshot: () => Promise.resolve(),
  close: () => Promise.resolve(),
};
