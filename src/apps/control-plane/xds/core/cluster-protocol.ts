import type { Endpoint } from "../../../../core/model/endpoint.ts";
import type { Protocol } from "../../../../core/model/instance.ts";
import { choosePort } from "../../../../core/routing/port-choice.ts";

/**
 * What a proxy speaks to a service. Envoy has one answer for all endpoints: what all of their ports speak, and without
 * endpoints, or when they differ, what the service registered.
 *
 * @param port the port's name; `undefined` for the one that fits best
 */
export function clusterProtocol(
  endpoints: readonly Endpoint[],
  port: string | undefined,
  registered: Protocol = "http1",
): Protocol {
  const spoken = new Set(
    endpoints.map(({ ports }) => choosePort(ports, "http", port)?.protocol ?? registered),
  );
  const [only = registered] = spoken;
  return spoken.size === 1 ? only : registered;
}
