import type { TlsOptions } from "node:tls";
import { splitHostPort } from "../core/model/host-port.ts";
import type { Clock } from "../ports/clock.ts";
import type { Edge, GatewaySettings, PublicPort } from "../ports/gateway.ts";
import type { Log } from "../ports/log.ts";
import type { EndpointPools } from "./proxy/endpoint-pools.ts";
import { ProxyListener } from "./proxy/proxy-listener.ts";
import { contextForHost } from "./tls/named-certificates.ts";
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
 * @throws MeshError when a certificate cannot be used or a port cannot be bound; the others are closed again
 */
export async function openGatewayPorts(
  settings: GatewaySettings,
  { edge, pools, clock, log, takeOver }: GatewayPortsOptions,
) {
  const { maxConnections, headTimeoutMs, idleTimeoutMs } = settings;
  const files: CertificateFiles[] = [];
  const listeners: ProxyListener[] = [];
  const stop = async (graceMs: number, idleGraceMs?: number): Promise<void> => {
    await Promise.all(listeners.map((listener) => listener.stop(graceMs, idleGraceMs)));
    for (const one of files) one.stop();
  };
  const open = async (port: PublicPort, httpsPort: number) => {
    const own = port.certificates.map(({ host, ...paths }) => {
      const certificates = new CertificateFiles(paths, clock, log);
      files.push(certificates);
      return { host, certificates };
    });
    const listener = new ProxyListener({
      handler: edge.handler(port.route, port.redirects ? httpsPort : undefined),
      ...{ pools, headTimeoutMs },
      security: own[0] === undefined ? {} : { certificates: own[0].certificates },
      edge: { trusts: edge.trusts, idleTimeoutMs },
    });
    listeners.push(listener);
    const tls: TlsOptions = { SNICallback: (name, use) => use(null, contextForHost(own, name)) };
    const name = schemeOf(port).toUpperCase();
    return listener.listen(port.listen, { name, flag: port.flag, takeOver, maxConnections, tls });
  };
  try {
    const ports: PublicPort[] = [];
    for (const port of settings.ports) {
      const secure = ports.find((one) => schemeOf(one) === "https");
      const httpsPort = settings.redirectPort ?? (secure ? splitHostPort(secure.listen).port : 443);
      ports.push({ ...port, listen: await open(port, httpsPort) });
    }
    return {
      listenAddress: ports[0]?.listen ?? "",
      publicUrls: ports.map((port) => `${schemeOf(port)}://${port.listen}`),
      ports,
      certificates: new Map(files.map((one) => [one.path, one])),
      tcpAddresses: [],
      inboundAddresses: [],
      stop,
    };
  } catch (error) {
    await stop(0);
    throw error;
  }
}

function schemeOf({ certificates }: PublicPort): "http" | "https" {
  return certificates.length === 0 ? "http" : "https";
}
