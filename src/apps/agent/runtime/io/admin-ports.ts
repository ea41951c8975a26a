import { startAdmin } from "../../../../io/http/admin-listener.ts";
import type { Listener } from "../../../../io/listener/listen.ts";
import type { AdminRoutes } from "../../../../ports/admin-http.ts";
import type { GatewaySettings } from "../../../../ports/gateway.ts";
import type { MeshIdentity } from "../../../../ports/mesh-identity.ts";

interface PortSettings {
  readonly admin: string;
  readonly gateway?: GatewaySettings;
  /** `undefined` for no such port. */
  readonly metrics: string | undefined;
}

type PortOptions = NonNullable<Parameters<typeof startAdmin>[2]> & {
  readonly takeOver: boolean;
  readonly identity: MeshIdentity | undefined;
};

export interface AdminPorts {
  /** `host:port` each. */
  readonly bound: { readonly admin: string; readonly metrics?: string };
  stop(): Promise<unknown>;
}

/** Opens the admin port, a joined agent's port for metrics, and a gateway's port for probes. @throws MeshError */
export async function startAdminPorts(
  config: PortSettings,
  pages: AdminRoutes,
  { identity, ...options }: PortOptions,
): Promise<AdminPorts> {
  const { takeOver } = options;
  const admin = await startAdmin(config.admin, pages, options);
  let probes: Listener | undefined;
  let metrics: Listener | undefined;
  const stop = (): Promise<unknown> =>
    Promise.all([admin, probes, metrics].map((one) => one?.stop()));
  try {
    const open = Object.entries(pages).filter(([path]) => path === "/ready" || path === "/metrics");
    if (config.gateway?.probes !== undefined)
      probes = await startAdmin(config.gateway.probes, Object.fromEntries(open), { takeOver });
    metrics = await startMetrics(config, pages, { identity, takeOver });
    return { bound: { admin: admin.address, ...(metrics && { metrics: metrics.address }) }, stop };
  } catch (error) {
    await stop();
    throw error;
  }
}

async function startMetrics(
  { metrics: address }: PortSettings,
  { "/metrics": page }: AdminRoutes,
  { identity, takeOver }: PortOptions,
): Promise<Listener | undefined> {
  if (page === undefined || address === undefined || identity === undefined) return undefined;
  const { startMetricsPort } = await import("../../../../io/http/metrics-listener.ts");
  return startMetricsPort(address, page, { identity, takeOver });
}
