import type { Socket } from "node:net";
import type { TlsDialer, TlsDialOptions } from "../../../identity/tls/endpoint-tls.ts";
import { startPeerTimeout } from "../../../shared/core/peer-timeout.ts";
import { ConnectTimeoutError } from "../../../shared/network/connect-timeout.ts";
import { systemClock } from "../../../shared/timing/system-clock.ts";

/** Limits the TLS handshake with an unresponsive peer. The request's own timeout is usually shorter. */
const HANDSHAKE_TIMEOUT_MS = 4_000;

/** Starts TLS on a connected socket, for clients that open their own sockets. Resolves after verification. */
export function upgradeSocketToTls(
  socket: Socket,
  dialer: TlsDialer,
  dial: Pick<TlsDialOptions, "tls" | "address" | "replace" | "distrusted">,
  version: "h2" | "http/1.1",
): Promise<Socket> {
  const protocols = dial.tls.kind === "mesh" && dial.tls.isTcp ? [] : [version];
  const secure = dialer.connect({ ...dial, protocols, options: { socket } });
  const cancelTimeout = startPeerTimeout(systemClock, HANDSHAKE_TIMEOUT_MS, () => {
    secure.destroy(new ConnectTimeoutError(`no TLS handshake within ${HANDSHAKE_TIMEOUT_MS} ms`));
  });
  return new Promise<Socket>((resolve, reject) => {
    secure.on("error", reject);
    secure.once("close", () => reject(new Error("it closed the connection in the TLS handshake")));
    secure.once("secureConnect", () => {
      // The endpoint's registration determines the HTTP version, and HTTP clients read it from this property.
      secure.alpnProtocol = version;
      resolve(secure);
    });
  }).finally(() => cancelTimeout());
}
