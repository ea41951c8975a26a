import { choosePort, protocolToUse, type TrafficKind } from "../../routing/core/port-choice.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import type { EndpointTls } from "../../shared/core/mesh-tls.ts";
import { isImportedTlsPort } from "../../shared/core/mirrored-instance.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { Transport } from "./transport.ts";

/**
 * Returns the connection pool key for one process of an endpoint. Retire the pool when the endpoint drains or is
 * removed. The key is unambiguous, because names contain no slash.
 */
export function poolKey(service: ServiceKey, id: string, registrationId: string): string {
  // Unlike a template, `join` gives a flat string, which a Map compares without a call into the runtime.
  return [service, id, registrationId].join("/");
}

/** Verifies the endpoint's address against the system's CAs. */
const DEFAULT_TLS: EndpointTls = { kind: "backend" };

type CachedTarget = AttemptTarget & {
  readonly transportVersion: number;
  readonly requestedName: string | undefined;
};

/** Cached targets. A changed endpoint is a new object, so only an entry's TLS settings can become stale. */
const targets: Readonly<Record<TrafficKind, WeakMap<Endpoint, CachedTarget>>> = {
  http: new WeakMap(),
  grpc: new WeakMap(),
  tcp: new WeakMap(),
};

/**
 * @param portName from the service's settings. If omitted, the traffic type selects the port.
 * @returns `undefined` when the endpoint has no such port.
 */
export function attemptTargetOf(
  service: ServiceKey,
  endpoint: Endpoint,
  portName: string | undefined,
  traffic: TrafficKind,
  transport: Transport,
): AttemptTarget | undefined {
  const known = targets[traffic].get(endpoint);
  if (known?.transportVersion === transport.version && known.requestedName === portName)
    return known;
  const port = choosePort(endpoint.ports, traffic, portName);
  if (port === undefined) return undefined;
  const key = poolKey(service, endpoint.id, endpoint.registrationId);
  const protocol = protocolToUse(port, traffic);
  // A TCP caller performs its own TLS handshake, which must not be wrapped in a second one.
  const needsTls = traffic !== "tcp" && isImportedTlsPort(endpoint, port);
  const tls = transport.tlsOf(endpoint, port) ?? (needsTls ? DEFAULT_TLS : undefined);
  const { relay } = transport;
  const target = {
    address: relay?.address ?? endpoint.address,
    port: relay?.port ?? port.port,
    protocol,
    key,
    tls,
    isExternal: endpoint.external !== undefined,
    transportVersion: transport.version,
    portName: port.name,
    requestedName: portName,
  };
  targets[traffic].set(endpoint, target);
  return target;
}
