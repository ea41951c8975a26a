import { AUTO, ownAddress } from "../../../client/own-address.ts";
import { joinHostPort } from "../../../core/model/host-port.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import { startAdmin } from "../../../io/http/admin-listener.ts";
import type { Listener } from "../../../io/listener/listen.ts";
import { systemNetwork } from "../../../io/local-network.ts";
import type { AdminRoutes } from "../../../ports/admin-http.ts";
import type { MeshIdentity } from "../../../ports/mesh-identity.ts";
import type { AgentConfig } from "../config.ts";

type PortSettings = Pick<AgentConfig, "admin" | "gateway" | "metrics" | "controlPlane">;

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
  { metrics, controlPlane }: PortSettings,
  { "/metrics": page }: AdminRoutes,
  { identity, takeOver }: PortOptions,
): Promise<Listener | undefined> {
  if (page === undefined || metrics === "none") return undefined;
  if (identity === undefined) {
    if (metrics === AUTO) return undefined;
    throw new MeshError("INVALID_ARGUMENT", "--metrics needs an identity: add --join TOKEN");
  }
  const { startMetricsPort } = await import("../../../io/http/metrics-listener.ts");
  const address = metrics === AUTO ? await freeAddress(controlPlane) : metrics;
  return startMetricsPort(address, page, { identity, takeOver });
}

/** An agent starts without a route to its control plane too, and then cannot tell its interfaces apart. */
async function freeAddress(controlPlanes: readonly string[]): Promise<string> {
  const host = await ownAddress("auto", controlPlanes, systemNetwork).catch(() => "0.0.0.0");
  return joinHostPort(host, 0);
}
