import { choosePort } from "../../../../routing/core/port-choice.ts";
import type { Endpoint } from "../../../../shared/core/endpoint.ts";
import type { Protocol } from "../../../../shared/core/instance.ts";

/**
 * Returns the protocol that a proxy uses for a service. Envoy needs one protocol per cluster: the protocol that all
 * endpoints share, or `registered` if they differ or there are no endpoints.
 * @param port the port's name; `undefined` selects the best-fitting port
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
