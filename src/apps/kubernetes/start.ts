import { MetricsBuilder } from "../../shared/core/metrics-text.ts";
import type { SyncAdminRoutes } from "../../shared/http/admin-http.ts";
import { metricsPage } from "../../shared/http/metrics-page.ts";
import type { ControllerConfig } from "./config.ts";
import type { ControllerDependencies, ControllerPart } from "./controller-part.ts";
import { startGatewayController } from "./gateways/start.ts";
import { startServiceSync } from "./services/start.ts";

export interface KubernetesController {
  readonly pages: SyncAdminRoutes;
  stop(): Promise<void>;
}

/** Starts the service sync and, if enabled, the Gateway controller. Each manages its own connection. */
export function startController(
  config: ControllerConfig,
  deps: ControllerDependencies,
): KubernetesController {
  const services = startServiceSync(config, deps, { awaitsRequired: config.gatewayApi });
  const parts: ControllerPart[] = [
    services,
    ...(config.gatewayApi
      ? [startGatewayController(config, deps, (keys) => services.require(keys))]
      : []),
  ];
  const ready = () => {
    const missing = parts.flatMap((part) => part.whyNotReady());
    return { status: missing.length === 0 ? 200 : 503, body: `${missing.join("\n") || "ready"}\n` };
  };
  const metrics = () => {
    const text = new MetricsBuilder();
    for (const part of parts) part.writeMetrics(text);
    return metricsPage(text.families);
  };
  return {
    pages: {
      "/healthz": () => ({ status: 200, body: "ok\n" }),
      "/ready": ready,
      "/readyz": ready,
      "/metrics": metrics,
    },
    stop: async () => void (await Promise.all(parts.map((part) => part.stop()))),
  };
}
