import type { TlsOptions } from "node:tls";
import { splitHostPort } from "../core/model/host-port.ts";
import type { Clock } from "../ports/clock.ts";
import type { Edge, GatewaySettings } from "../ports/gateway.ts";
import type { Log } from "../ports/log.ts";
import type { EndpointPools } from "./proxy/endpoint-pools.ts";
import { ProxyListener } from "./proxy/proxy-listener.ts";
import { contextForName } from "./tls/named-certificates.ts";
import { CertificateFiles } from "./tls/server-certificates.ts";

export interface GatewayPortsOptions {
  readonly edge: Edge;
  readonly pools: EndpointPools;
  readonly clock: Clock;
  readonly log: Log;
  readonly takeOver: boolean;
}

/**
 * Opens the public ports of a gateway, in place of `openAgentPorts`.
 * @throws MeshError when a certificate cannot be used or a port cannot be bound; the other is closed again
 */
export async function openGatewayPorts(
  settings: GatewaySettings,
  { edge, pools, clock, log, takeOver }: GatewayPortsOptions,
) {
  const { http, https, maxConnections, headTimeoutMs, idleTimeoutMs } = settings;
  const files: CertificateFiles[] = [];
  const listeners: ProxyListener[] = [];
  const stop = async (graceMs: number, idleGraceMs?: number): Promise<void> => {
    await Promise.all(listeners.map((listener) => listener.stop(graceMs, idleGraceMs)));
    for (const one of files) one.stop();
  };
  const open = async (scheme: "http" | "https", address: string, httpsPort?: number) => {
    const listener = new ProxyListener({
      ...{ handler: edge.handler(httpsPort), pools, headTimeoutMs },
      security: scheme === "https" ? { certificates: files[0] } : {},
      edge: { trusts: edge.trusts, idleTimeoutMs },
    });
    listeners.push(listener);
    const tls: TlsOptions = { SNICallback: (name, use) => use(null, contextForName(files, name)) };
    const port = { name: scheme.toUpperCase(), flag: `--${scheme}`, takeOver, maxConnections, tls };
    return listener.listen(address, port);
  };
  try {
    for (const paths of settings.certificates) files.push(new CertificateFiles(paths, clock, log));
    const secure = https && (await open("https", https));
    const httpsPort = settings.redirectPort ?? (secure ? splitHostPort(secure).port : 443);
    const plain = http && (await open("http", http, settings.redirects ? httpsPort : undefined));
    return {
      listenAddress: secure || plain || "",
      publicUrls: [...(secure ? [`https://${secure}`] : []), ...(plain ? [`http://${plain}`] : [])],
      addresses: { http: plain, https: secure },
      tcpAddresses: [],
      inboundAddresses: [],
      stop,
    };
  } catch (error) {
    await stop(0);
    throw error;
  }
}
