import type { Endpoint } from "../../core/model/endpoint.ts";
import type { ServiceKey } from "../../core/model/names.ts";
import { choosePort, spokenOn, type Traffic } from "../../core/routing/port-choice.ts";
import type { AttemptTarget } from "../../ports/exchange.ts";
import type { Transport } from "./transport.ts";

/**
 * Key of the connection pool for one process of an endpoint. Retire it when the endpoint drains or leaves.
 * Unambiguous, because names contain no slash.
 */
export function poolKey(service: ServiceKey, id: string, registrationId: string): string {
  // Unlike a template, `join` gives a flat string, which a Map compares without a call into the runtime.
  return [service, id, registrationId].join("/");
}

type CachedTarget = AttemptTarget & {
  readonly transportVersion: number;
  readonly portName: string | undefined;
};

/** Cache of targets. An endpoint that changes is a new object, so only the TLS of an entry can become stale. */
const targets: Readonly<Record<Traffic, WeakMap<Endpoint, CachedTarget>>> = {
  http: new WeakMap(),
  grpc: new WeakMap(),
  tcp: new WeakMap(),
};

/**
 * @param portName from the service's settings; without it the traffic decides.
 * @returns `undefined` when the endpoint has no such port.
 */
export function targetOf(
  service: ServiceKey,
  endpoint: Endpoint,
  portName: string | undefined,
  traffic: Traffic,
  transport: Transport,
): AttemptTarget | undefined {
  const known = targets[traffic].get(endpoint);
  if (known?.transportVersion === transport.version && known.portName === portName) return known;
  const port = choosePort(endpoint.ports, traffic, portName);
  if (port === undefined) return undefined;
  const key = poolKey(service, endpoint.id, endpoint.registrationId);
  const protocol = spokenOn(port, traffic);
  const tls = transport.tlsOf(endpoint, port);
  const { address } = endpoint;
  const target = {
    address,
    port: port.port,
    protocol,
    key,
    tls,
    transportVersion: transport.version,
    portName,
  };
  targets[traffic].set(endpoint, target);
  return target;
}
