import { isDeepStrictEqual } from "node:util";
import { reloadableKeysOf } from "../../../shared/config/setting.ts";
import {
  type DependentSettings,
  planProxyReload,
  type ReloadPlan,
} from "../runtime/reload-plan.ts";
import { type GatewayConfig, gatewaySchema, gatewaySettings, gatewayViolations } from "./config.ts";

const LIVE: readonly string[] = reloadableKeysOf(gatewaySchema.shape);
const PORTS = ["http", "https", "listeners", "redirect", "redirectPort"];
const CERTIFICATES = ["httpsCert", "httpsKey", "certificates"];

/**
 * While a change of these settings awaits a restart, port changes wait too. Otherwise a new port could expose the
 * previous Route, or accept connections without the expected PROXY header.
 */
const DEPENDENTS: DependentSettings = { namespace: PORTS, route: PORTS, proxyProtocol: PORTS };

/**
 * Decides which new settings a running gateway can apply. If they conflict with settings that cannot be reloaded, port
 * changes are postponed to a restart. If a conflict remains, so are certificate changes.
 */
export function planGatewayReload(
  running: GatewayConfig,
  wanted: GatewayConfig,
): ReloadPlan<GatewayConfig> {
  const planWithout = (held: readonly string[]): ReloadPlan<GatewayConfig> =>
    planProxyReload(
      running,
      wanted,
      LIVE.filter((name) => !held.includes(name)),
      DEPENDENTS,
    );
  // The first Route must not change, because the gateway reports its traffic and certificates under that name.
  const firstRoute = (config: GatewayConfig): unknown => gatewaySettings(config).ports[0]?.route;
  const works = ({ settings }: ReloadPlan<GatewayConfig>): boolean =>
    gatewayViolations(settings).length === 0 &&
    isDeepStrictEqual(firstRoute(settings), firstRoute(running));
  return (
    [planWithout([]), planWithout(PORTS)].find(works) ?? planWithout([...PORTS, ...CERTIFICATES])
  );
}
