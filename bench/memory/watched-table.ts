/** An agent's table of services, with a callback for each update. */

import type { WatchedServices } from "../../src/client/endpoint-watch.ts";
import type { EndpointUpdateResult } from "../../src/discovery/core/apply-result.ts";
import type { EndpointsUpdate } from "../../src/discovery/core/update.ts";
import { ServiceTable } from "../../src/proxy/upstream/service-table.ts";
import type { ServiceSettings } from "../../src/proxy/upstream/upstream-service.ts";
import type { Log } from "../../src/shared/log/log.ts";
import { systemClock } from "../../src/shared/timing/system-clock.ts";

/** Hundreds of reconnects must not write thousands of lines. */
export const quietLog: Log = { debug() {}, info() {}, warn() {}, error() {} };

const SETTINGS: ServiceSettings = {
  policy: "least_request",
  connectTimeoutMs: 1_000,
  requestTimeoutMs: 10_000,
  idleTimeoutMs: 60_000,
  retryAttempts: 1,
  maxConnectionsPerEndpoint: 10,
};

/** @param applied runs after the picker uses the update */
export function watchedTable(
  names: readonly string[],
  applied: (update: EndpointsUpdate, result: EndpointUpdateResult) => void,
  policy = SETTINGS.policy,
): WatchedServices {
  const settings = { ...SETTINGS, policy };
  const table = new ServiceTable({
    clock: systemClock,
    log: quietLog,
    wantsAll: false,
    settingsOf: () => settings,
    isPolicyFixed: () => false,
    onSubscribe: () => undefined,
    onForget: () => undefined,
    onIdle: () => undefined,
    onChange: () => undefined,
  });
  for (const name of names) table.subscribe("default", name);
  return {
    wantsAll: false,
    entries: () => table.entries(),
    entry: (key) => table.entry(key),
    apply: (update, epoch) => {
      const result = table.apply(update, epoch);
      if (update.type === "endpoints" && result !== undefined) applied(update, result);
      return result;
    },
  };
}
