import type { CompatContext } from "./listeners.ts";

/** The ports for clients of Consul, Eureka, Nacos and DNS. */
export const compat = {
  // Simulations skip this step, and should not load its adapters.
  listen: async (context: CompatContext) =>
    (await import("./listeners.ts")).openCompatListeners(context),
};
