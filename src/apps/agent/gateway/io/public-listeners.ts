import { splitHostPort } from "../../../../core/model/host-port.ts";
import { ACME_PREFIX } from "../../../../core/routing/request-target.ts";
import type { EndpointPools } from "../../../../io/proxy/endpoint-pools.ts";
import { ProxyListener } from "../../../../io/proxy/proxy-listener.ts";
import { refusalLog } from "../../../../io/proxy/tcp/tcp-listener.ts";
import type { Clock } from "../../../../ports/clock.ts";
import type { ExchangeHandler } from "../../../../ports/exchange.ts";
import type { Edge, GatewaySettings, Issued, PublicPort } from "../../../../ports/gateway.ts";
import type { Log } from "../../../../ports/log.ts";
import { publicAcceptor } from "./acceptor.ts";
import { GatewayCertificates } from "./served-certificates.ts";

export interface GatewayPortsOptions {
  readonly edge: Edge;
  readonly pools: EndpointPools;
  readonly clock: Clock;
  readonly log: Log;
  readonly takeOver: boolean;
  /** What is served from the first connection on. */
  readonly issued?: Issued | undefined;
  /** A worker serves whatever its primary has started with. */
  readonly isWorker?: boolean | undefined;
}

/**
 * Opens the public ports of a gateway, in place of `openAgentPorts`.
 * @throws MeshError when none of its certificates can be read, or a port cannot be bound; the others are closed again
 */
export async function openGatewayPorts(settings: GatewaySettings, options: GatewayPortsOptions) {
  const { edge, pools, clock, log, takeOver, issued } = options;
  const { maxConnections, headTimeoutMs, idleTimeoutMs, acme } = settings;
  const certificates = new GatewayCertificates(clock, log);
  certificates.use(settings.ports, acme || options.isWorker ? "none" : "some");
  if (issued) certificates.useIssued(issued);
  const listeners: ProxyListener[] = [];
  const stop = async (graceMs: number, idleGraceMs?: number): Promise<void> => {
    await Promise.all(listeners.map((listener) => listener.stop(graceMs, idleGraceMs)));
    certificates.stop();
  };
  const open = async (port: PublicPort, index: number, httpsPort: number) => {
    const { scheme, flag } = port;
    const handler = edge.handler(port.route, port.redirects ? httpsPort : undefined);
    const listener = new ProxyListener({
      handler: acme ? withChallenges(handler, certificates) : handler,
      ...{ pools, headTimeoutMs },
      edge: { trusts: edge.trusts, idleTimeoutMs, scheme },
    });
    listeners.push(listener);
    const acceptor = publicAcceptor({
      isBalancer: edge.isBalancer ?? (() => false),
      refused: refusalLog(log, port.listen, port.route.service),
      certificatesFor: scheme === "https" ? (name) => certificates.chosen(index, name) : undefined,
    });
    const name = scheme.toUpperCase();
    return listener.listen(port.listen, { name, flag, takeOver, maxConnections, acceptor });
  };
  try {
    const ports: PublicPort[] = [];
    for (const [index, port] of settings.ports.entries()) {
      const secure = ports.find(({ scheme }) => scheme === "https");
      const httpsPort = settings.redirectPort ?? (secure ? splitHostPort(secure.listen).port : 443);
      ports.push({ ...port, listen: await open(port, index, httpsPort) });
    }
    return {
      listenAddress: ports[0]?.listen ?? "",
      publicUrls: ports.map(({ scheme, listen }) => `${scheme}://${listen}`),
      ports,
      certificates,
      tcpAddresses: [],
      inboundAddresses: [],
      stop,
    };
  } catch (error) {
    await stop(0);
    throw error;
  }
}

/** Answers an authority before any rule can refuse it. Other tokens go to the Route, since a service may order certificates too. */
function withChallenges(handler: ExchangeHandler, known: GatewayCertificates): ExchangeHandler {
  return {
    ...handler,
    handle(exchange) {
      const { path } = exchange;
      const message =
        path.startsWith(ACME_PREFIX) && known.answerTo(path.slice(ACME_PREFIX.length));
      if (!message || exchange.respond === undefined) return handler.handle(exchange);
      exchange.respond({ status: 200, reason: "RD", message, headers: [] });
    },
  };
}
