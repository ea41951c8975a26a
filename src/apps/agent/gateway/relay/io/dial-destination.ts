import { EndpointConnection } from "../../../../../proxy/connections/endpoint-connection.ts";
import {
  RELAY_CONFIRMATION,
  RELAY_GREETING,
} from "../../../../../shared/listener/relay-greeting.ts";
import type { RelayDestination } from "../relay-destinations.ts";

/** The kernel accepts the connection, but the confirmation needs the process, which may be busy. */
const CONFIRMATION_FACTOR = 4;

const NOT_CONFIRMED = "the port does not accept relayed connections";

/** Resolves when the destination has confirmed that it treats the connection as relayed. */
export function dialDestination(
  destination: RelayDestination,
  timeoutMs: number,
): Promise<EndpointConnection> {
  const { promise, resolve, reject } = Promise.withResolvers<EndpointConnection>();
  let cancelTimeout: (() => void) | undefined;
  let missing = RELAY_CONFIRMATION;
  const connection = new EndpointConnection(
    { ...destination, protocol: "tcp", key: "" },
    timeoutMs,
    {
      connected() {
        cancelTimeout = connection.startOpenTimeout(
          CONFIRMATION_FACTOR * timeoutMs,
          "no confirmation",
        );
        connection.write("", RELAY_GREETING);
      },
      closed: (_, error) => reject(error ?? new Error(NOT_CONFIRMED)),
    },
  );
  connection.user = {
    received(bytes) {
      if (!bytes.equals(missing.subarray(0, bytes.length))) connection.destroy(NOT_CONFIRMED);
      else if (bytes.length === missing.length) resolve(connection);
      else missing = missing.subarray(bytes.length);
      return true;
    },
    endpointEnded: () => connection.destroy(NOT_CONFIRMED),
    drained: () => undefined,
    closed: () => undefined,
  };
  return promise.finally(() => cancelTimeout?.());
}
