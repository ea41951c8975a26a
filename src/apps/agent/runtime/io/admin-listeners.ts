import type { MeshIdentity } from "../../../../identity/mesh-identity.ts";
import { joinHostPort } from "../../../../shared/core/host-port.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { AdminRoutes } from "../../../../shared/http/admin-http.ts";
import { startAdminPort } from "../../../../shared/http/admin-listener.ts";
import type { ListenerSpec } from "../../../../shared/listener/listener.ts";
import type { ListenerSecurity } from "../../../../shared/listener/listener-security.ts";
import { announceAgent } from "../../../../shared/process/announced-agents.ts";
import type { ProxyConfig } from "../settings.ts";

export interface AdminPortOptions {
  readonly security: ListenerSecurity;
  readonly mayMove: boolean;
  /** Whether the port's address is published, so that `weir` commands on this machine can find it. */
  readonly isAnnounced: boolean;
}

export function adminListener(
  { admin: address, adminHosts }: Pick<ProxyConfig, "admin" | "adminHosts">,
  pages: AdminRoutes,
  { security, mayMove, isAnnounced }: AdminPortOptions,
): ListenerSpec {
  return {
    key: "admin",
    address,
    mayMove,
    async open(listen, bind) {
      const listener = await startAdminPort(listen, pages, { ...bind, security, adminHosts });
      const withdraw = isAnnounced ? announceAgent(listener.address) : undefined;
      const stop = (): Promise<void> => {
        withdraw?.();
        return listener.stop();
      };
      return { address: listener.address, stop };
    },
  };
}

/**
 * Returns the listener that serves metrics over mutual TLS, if the setting enables it. Its key is `metrics`.
 * @param ownHost finds the address at which other machines reach this machine
 * @throws MeshError INVALID_ARGUMENT
 */
export function metricsListeners(
  setting: string,
  { "/metrics": page }: AdminRoutes,
  identity: MeshIdentity | undefined,
  ownHost: () => Promise<string>,
): ListenerSpec[] {
  const isAuto = setting === "auto";
  if (page === undefined || setting === "none" || (isAuto && identity === undefined)) return [];
  if (identity === undefined)
    throw new MeshError(
      "INVALID_ARGUMENT",
      "--metrics needs an identity: set WEIR_JOIN to a join token",
    );
  const open: ListenerSpec["open"] = async (address, bind) => {
    const { startMetricsPort } = await import("../../admin/metrics-listener.ts");
    // Without a route to the control plane, the agent cannot tell which interface to use, so it listens on all
    // interfaces.
    const listen = isAuto ? joinHostPort(await ownHost().catch(() => "0.0.0.0"), 0) : address;
    return startMetricsPort(listen, page, { ...bind, identity });
  };
  return [{ key: "metrics", address: isAuto ? "auto:0" : setting, open }];
}
