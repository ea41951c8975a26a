import type { CompatContext } from "./listeners.ts";

export const compat = {
  // Simulations skip this step, and should not load its adapters.
  listen: async (context: CompatContext) =>
    (await import("./listeners.ts")).openCompatListeners(context),
};
