import { ServedLists } from "../../../drains/served-lists.ts";
import type { Clock } from "../../../shared/timing/clock.ts";
import type { CompatContext } from "./listeners.ts";

export const compat = {
  assemble: ({ clock, replicaId }: { readonly clock: Clock; readonly replicaId: string }) => ({
    servedLists: new ServedLists(clock, replicaId),
  }),
  // The listeners are imported lazily, so that simulations, which skip this step, do not load them.
  listen: async (context: CompatContext) =>
    (await import("./listeners.ts")).openCompatListeners(context),
};
