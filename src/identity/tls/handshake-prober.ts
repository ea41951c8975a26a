import { invariant } from "../../shared/core/invariant.ts";
import { dialOptions } from "../../shared/listener/dial.ts";
import type { ViaAgentProber } from "../../shared/probe/prober.ts";
import { runProbeWithTimeout } from "../../shared/probe/settle-probe.ts";
import type { TlsDialer } from "./endpoint-tls.ts";
import { RENEWAL_PROTOCOL } from "./renewal-protocol.ts";

/** Creates a prober that passes when the endpoint's agent has proved its identity. The application sees no connection. */
export function createHandshakeProber(dialer: TlsDialer): ViaAgentProber {
  return ({ address, port, tls }, timeoutMs, signal) =>
    runProbeWithTimeout(timeoutMs, signal, ({ settle, fail }) => {
      invariant(tls?.kind === "mesh", "only endpoints with mutual TLS get a handshake probe");
      const socket = dialer.connect({
        tls,
        address,
        protocols: [RENEWAL_PROTOCOL],
        options: dialOptions(address, port),
        replace: () => undefined,
      });
      socket.on("error", fail);
      socket.on("secureConnect", () => settle(true, "handshake completed"));
      return () => socket.destroy();
    });
}
