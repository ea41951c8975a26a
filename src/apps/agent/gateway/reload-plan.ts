import { isDeepStrictEqual } from "node:util";
import { liveKeysOf } from "../../../config/setting.ts";
import { type Dependents, planProxyReload, type ReloadPlan } from "../runtime/reload-plan.ts";
import { type GatewayConfig, gatewaySchema, gatewaySettings, gatewayViolations } from "./config.ts";

const LIVE: readonly string[] = liveKeysOf(gatewaySchema.shape);
const PORTS = ["http", "https", "listeners", "redirect", "redirectPort"];
const CERTIFICATES = ["httpsCert", "httpsKey", "certificates"];

/** A new port must not expose the previous Route, or accept connections without the PROXY header that it expects. */
const DEPENDENTS: Dependents = { namespace: PORTS, route: PORTS, proxyProtocol: PORTS };

/**
 * Decides which of the wanted settings a running gateway takes. Ports, and then certificates, wait for a restart if they do
 * not work together with the settings that cannot change.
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
  // The gateway reports its traffic and certificates under the name of its first Route.
  const firstRoute = (config: GatewayConfig): unknown => gatewaySettings(config).ports[0]?.route;
  const works = ({ settings }: ReloadPlan<GatewayConfig>): boolean =>
    gatewayViolations(settings).length === 0 &&
    isDeepStrictEqual(firstRoute(settings), firstRoute(running));
  return (
    [planWithout([]), planWithout(PORTS)].find(works) ?? planWithout([...PORTS, ...CERTIFICATES])
  );
}
