import { join } from "node:path";
import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import type { ListenerSpec } from "../../../../../shared/listener/listener.ts";
import { systemNetwork } from "../../../../../shared/network/local-network.ts";
import type { CleanupStack } from "../../../../../shared/process/cleanup-stack.ts";
import {
  endpointCache,
  type OpenedProxy,
  type ProcessRuntime,
} from "../../../runtime/open-runtime.ts";
import type { GatewayConfig } from "../../config.ts";
import { RelayDestinations } from "../relay-destinations.ts";
import { RelayMetrics } from "../relay-metrics.ts";
import { openRelayListener } from "./relay-listener.ts";

export interface Relay {
  readonly listener: ListenerSpec;
  /** Call once the proxy has started. */
  start(): void;
}

/** Adds the relay to a gateway's primary process. @returns `undefined` without `--relay` @throws MeshError */
export function openRelay(
  config: () => GatewayConfig,
  runtime: ProcessRuntime,
  { proxy, client }: OpenedProxy,
  cleanup: CleanupStack,
): Relay | undefined {
  const { relay: address } = config();
  if (address === undefined) return undefined;
  const { joined, cache, admission, log } = runtime;
  if (joined === undefined)
    throw new MeshError(
      "INVALID_ARGUMENT",
      "--relay needs an identity in a secured cluster (weir init); set WEIR_JOIN to a token from `weir token create --service relay`",
    );
  const ownCache = { ...cache, path: join(cache.path, "relay") };
  const store = endpointCache({ cache: ownCache, log }, joined.identity);
  const destinations = new RelayDestinations(config(), {
    ...client,
    store,
    machine: systemNetwork.machine,
  });
  cleanup.defer(() => destinations.stop());
  const metrics = new RelayMetrics();
  proxy.addStatus({
    whyNotReady: () => destinations.whyNotReady(),
    metrics: () => metrics.families(),
  });
  const options = { config, destinations, metrics, admission, log };
  return {
    listener: { key: "relay", address, open: (at, bind) => openRelayListener(at, bind, options) },
    start: () => destinations.start(proxy.id),
  };
}
