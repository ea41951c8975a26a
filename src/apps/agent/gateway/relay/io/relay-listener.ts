import type { Socket } from "node:net";
import { TrustedProxies } from "../../../../../proxy/request/client-address.ts";
import { ByteRelay } from "../../../../../proxy/tcp/byte-relay.ts";
import { createRefusalLogger } from "../../../../../proxy/tcp/tcp-listener.ts";
import { formatAddress } from "../../../../../shared/core/instance.ts";
import { quoteUntrusted } from "../../../../../shared/core/text.ts";
import type { AdmissionQueues } from "../../../../../shared/listener/admission.ts";
import { listen } from "../../../../../shared/listener/listen.ts";
import type { BindOptions, OpenListener } from "../../../../../shared/listener/listener.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import { errorText } from "../../../../../shared/network/error-text.ts";
import type { GatewayConfig } from "../../config.ts";
import { publicAcceptor } from "../../io/acceptor.ts";
import { awaitServerName } from "../../tls/client-hello.ts";
import type { RelayDestinations } from "../relay-destinations.ts";
import type { RelayMetrics, RelayOutcome } from "../relay-metrics.ts";
import { dialDestination } from "./dial-destination.ts";

const PORT = { name: "the relay", flag: "--relay", errorCode: "INVALID_ARGUMENT" } as const;

interface RelayListenerOptions {
  readonly config: () => GatewayConfig;
  readonly destinations: RelayDestinations;
  readonly metrics: RelayMetrics;
  readonly admission: AdmissionQueues;
  readonly log: Log;
}

/** Forwards TLS connections from other regions by their server names, without decrypting them. @throws MeshError */
export async function openRelayListener(
  address: string,
  bind: BindOptions,
  { config, destinations, metrics, admission, log }: RelayListenerOptions,
): Promise<OpenListener> {
  const { maxConnections, headTimeout, proxyProtocol } = config();
  const refused = createRefusalLogger(log, address, "relay");
  const refuse = (socket: Socket, outcome: RelayOutcome, why: string): void => {
    metrics.outcomes[outcome] += 1;
    refused(`${why} (client ${socket.remoteAddress})`);
    socket.destroy();
  };

  const forward = async (socket: Socket, name: string): Promise<void> => {
    const failures: string[] = [];
    for (const destination of destinations.of(name)) {
      const connection = await dialDestination(destination, config().timeouts.connect).catch(
        (error: unknown) =>
          void failures.push(
            `${formatAddress(destination.address, destination.port)}: ${errorText(error)}`,
          ),
      );
      if (socket.destroyed) return connection?.destroy();
      if (connection === undefined) continue;
      metrics.outcomes.forwarded += 1;
      new ByteRelay(socket, connection, () => undefined);
      return;
    }
    if (failures.length > 0) refuse(socket, "unreachable", failures.join("; "));
    else
      refuse(
        socket,
        "unknown_name",
        `no exported instance has the TLS server name ${quoteUntrusted(name)}`,
      );
  };

  const accept = (socket: Socket, isFull: boolean): void => {
    if (isFull) {
      refuse(
        socket,
        "over_limit",
        `${maxConnections} connections are open; raise --max-connections`,
      );
      return;
    }
    metrics.openCount += 1;
    socket.once("close", () => metrics.openCount--);
    // A load balancer's health check closes its connection without sending anything.
    const close = (): void => void socket.destroy();
    socket.once("end", close);
    awaitServerName(socket, headTimeout, (name) => {
      socket.off("end", close);
      forward(socket, name).catch((error: unknown) =>
        refuse(socket, "unreachable", errorText(error)),
      );
    });
  };

  const balancers = new TrustedProxies(proxyProtocol);
  const isBalancer = (client: string): boolean => client !== "" && balancers.trusts(client);
  const acceptor = publicAcceptor({ admission, isBalancer, refused });
  const listener = await listen(
    address,
    { ...PORT, ...bind, acceptor, admission, maxConnections },
    accept,
  );
  return { address: listener.bound, stop: (graceMs) => listener.stop(graceMs) };
}
