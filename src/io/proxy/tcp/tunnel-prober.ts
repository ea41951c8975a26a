import type { TunnelProber } from "../../../ports/prober.ts";
import { settleProbe } from "../../settle-probe.ts";
import { type ConnectionOwner, EndpointConnection } from "../endpoint/endpoint-connection.ts";
import type { PoolTls } from "../endpoint/endpoint-socket.ts";
import { TunnelDenied } from "./tunnel-status.ts";

/** Waits until the agent beside an endpoint reports that the application has accepted a connection. */
export function tunnelProber(tls: PoolTls): TunnelProber {
  return (target, timeoutMs, signal) =>
    settleProbe(timeoutMs, signal, ({ settle, fail }) => {
      const owner: ConnectionOwner = {
        connected: () => settle(true, "connection accepted"),
        closed(_connection, error) {
          // Further probes would be denied as well, and would appear as calls that an access rule rejects.
          if (error instanceof TunnelDenied) settle(true, error.message);
          else fail(error ?? new Error("it closed the connection"));
        },
      };
      const connection = new EndpointConnection(target, timeoutMs, owner, { tls, isTunnel: true });
      return () => connection.destroy();
    });
}
