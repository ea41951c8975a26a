import { splitServiceName } from "../../../proxy/settings.ts";
import { MESH_DOMAIN } from "../../../routing/core/match.ts";
import type { SettingViolation } from "../../../shared/config/parse-settings.ts";
import { isLoopback } from "../../../shared/core/loopback.ts";
import { type ServiceKey, serviceKey } from "../../../shared/core/names.ts";
import type { AgentSettings } from "./schema.ts";

export interface TcpPort extends Omit<AgentSettings["tcp"][number], "service"> {
  /** The service's name in the mesh: `postgres.default.weir`. */
  readonly host: string;
  readonly service: ServiceKey;
}

export function parseTcpPorts({ tcp, namespace: own }: AgentSettings): TcpPort[] {
  return tcp.map(({ service: text, ...port }) => {
    const { service, namespace } = splitServiceName(text, own);
    return {
      ...port,
      service: serviceKey(namespace, service),
      host: `${service}.${namespace}.${MESH_DOMAIN}`,
    };
  });
}

/** Reports TCP ports that other machines can reach. TCP ports support neither TLS nor tokens. */
export function exposedTcpPortViolations({ tcp, insecure }: AgentSettings): SettingViolation[] {
  if (insecure) return [];
  return tcp.flatMap(({ listen }, index) => {
    const description =
      `${listen} would accept connections from other machines without TLS or a token; ` +
      "listen on 127.0.0.1, or add --insecure if the network is trusted";
    return isLoopback(listen) ? [] : [{ path: ["tcp", index, "listen"], description }];
  });
}
