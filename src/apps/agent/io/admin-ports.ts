import { startAdmin } from "../../../io/http/admin-listener.ts";
import type { AdminRoutes } from "../../../ports/admin-http.ts";
import type { GatewaySettings } from "../../../ports/gateway.ts";

/** Opens the admin port, and a gateway's port for probes if it has one. @throws MeshError LISTEN_FAILED */
export async function startAdminPorts(
  config: { readonly admin: string; readonly gateway?: GatewaySettings },
  pages: AdminRoutes,
  options: NonNullable<Parameters<typeof startAdmin>[2]> & { readonly takeOver: boolean },
): Promise<{ readonly address: string; stop(): Promise<unknown> }> {
  const admin = await startAdmin(config.admin, pages, options);
  const address = config.gateway?.probes;
  if (address === undefined) return admin;
  const open = Object.entries(pages).filter(([path]) => path === "/ready" || path === "/metrics");
  try {
    const { takeOver } = options;
    const probes = await startAdmin(address, Object.fromEntries(open), { takeOver });
    return { address: admin.address, stop: () => Promise.all([admin.stop(), probes.stop()]) };
  } catch (error) {
    await admin.stop();
    throw error;
  }
}
