import type { ExchangeHandler } from "../../../../proxy/exchange.ts";
import type {
  GatewayPortHandlers,
  GatewaySettings,
  PublicPort,
} from "../../../../proxy/gateway.ts";
import type { EndpointPools } from "../../../../proxy/relay/endpoint-pools.ts";
import { ProxyListener } from "../../../../proxy/relay/proxy-listener.ts";
import { createRefusalLogger } from "../../../../proxy/tcp/tcp-listener.ts";
import { ACME_PREFIX } from "../../../../routing/core/request-target.ts";
import { portOf } from "../../../../shared/core/host-port.ts";
import type { AdmissionQueues } from "../../../../shared/listener/admission.ts";
import type { ListenOptions } from "../../../../shared/listener/listen.ts";
import type { ListenerSpec } from "../../../../shared/listener/listener.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { ConfigChange } from "../../runtime/change.ts";
import { uniqueKeys } from "../../runtime/core/unique-keys.ts";
import { publicAcceptor } from "./acceptor.ts";
import { GatewayCertificates, type RequiredCertFiles } from "./served-certificates.ts";

const HTTPS_PORT = 443;

export interface PublicListenersOptions {
  readonly edge: GatewayPortHandlers;
  readonly pools: EndpointPools;
  readonly admission: AdmissionQueues;
  readonly clock: Clock;
  readonly log: Log;
  /** The number of processes that share each port's connection limit. */
  readonly workers: number;
  /** Returns the bound address of a listener that the current start or reload has opened or kept. */
  readonly addressOf: (key: string) => string | undefined;
}

export class PublicListeners {
  readonly certificates: GatewayCertificates;
  readonly #options: PublicListenersOptions;
  /** The listener keys of the configured ports, in their order. */
  #keys: readonly string[] = [];
  #addresses: readonly string[] = [];

  constructor(options: PublicListenersOptions) {
    this.#options = options;
    this.certificates = new GatewayCertificates(options.clock, options.log);
  }

  /** Prepares the certificates, and describes the listeners. Certificates change without replacing a listener. @throws MeshError */
  prepare(
    settings: GatewaySettings,
    needed: RequiredCertFiles,
    change: ConfigChange,
  ): ListenerSpec[] {
    const { ports, redirectPort } = settings;
    this.certificates.prepare(ports, needed, change);
    const secure = ports.findIndex(({ flag }) => flag === "--https");
    const keys = uniqueKeys(
      ports.map(({ flag, listen, scheme, route, redirects }) => [
        flag,
        listen,
        scheme,
        route,
        redirects && (redirectPort ?? ports[secure]?.listen ?? HTTPS_PORT),
      ]),
    );
    change.onCommit(() => {
      this.#keys = keys;
      this.#addresses = ports.map(({ listen }) => listen);
    });
    const httpsPort = (): number =>
      redirectPort ?? portOf(this.#options.addressOf(keys[secure] ?? "") ?? "") ?? HTTPS_PORT;
    return ports.map((port, i) => {
      const key = keys[i] ?? "";
      return {
        key,
        address: port.listen,
        open: async (address, bind) => {
          const { listener, options } = this.#listenerFor(key, port, settings, httpsPort());
          const bound = await listener.listen(address, { ...options, ...bind });
          return {
            address: bound,
            stop: (graceMs, idleGraceMs) => listener.stop(graceMs, idleGraceMs),
          };
        },
      };
    });
  }

  #listenerFor(
    key: string,
    { listen, route, redirects, scheme, flag }: PublicPort,
    { acme, headTimeoutMs, idleTimeoutMs, maxConnections }: GatewaySettings,
    httpsPort: number,
  ): { listener: ProxyListener; options: Partial<ListenOptions> } {
    const { edge, pools, admission, log, workers } = this.#options;
    const handler = edge.handler(route, redirects ? httpsPort : undefined);
    const listener = new ProxyListener({
      handler: acme ? withChallenges(handler, this.certificates) : handler,
      pools,
      admission,
      headTimeoutMs,
      edge: { trusts: edge.trusts, idleTimeoutMs, scheme },
    });
    const certificatesFor = (name: string) => {
      const index = this.#keys.indexOf(key);
      // If a reload replaced this listener while connections awaited a handshake, finds the new listener by address.
      return this.certificates.selectCertificates(
        index >= 0 ? index : this.#addresses.indexOf(listen),
        name,
      );
    };
    const acceptor = publicAcceptor({
      admission,
      isBalancer: edge.isBalancer ?? (() => false),
      refused: createRefusalLogger(log, listen, route.service),
      certificatesFor: scheme === "https" ? certificatesFor : undefined,
    });
    const name = scheme.toUpperCase();
    return {
      listener,
      options: { name, flag, acceptor, maxConnections: Math.ceil(maxConnections / workers) },
    };
  }
}

/** Answers ACME challenges before routing. Unknown tokens are routed as usual, as a service may use ACME too. */
function withChallenges(handler: ExchangeHandler, known: GatewayCertificates): ExchangeHandler {
  return {
    ...handler,
    handle(exchange) {
      const { path } = exchange;
      const message =
        path.startsWith(ACME_PREFIX) && known.challengeResponse(path.slice(ACME_PREFIX.length));
      if (!message) return handler.handle(exchange);
      exchange.respond({ status: 200, reason: "RD", message, headers: [] });
    },
  };
}
