import type { CompatContext } from "./listeners.ts";

export const compat = {
  // The listeners are imported lazily, so that simulations, which skip this step, do not load them.
  listen: async (context: CompatContext) =>
    (await import("./listeners.ts")).openCompatListeners(context),
};
