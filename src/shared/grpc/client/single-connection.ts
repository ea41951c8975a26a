import type { X509Certificate } from "node:crypto";
import type { TLSSocket } from "node:tls";
import type { experimental } from "@grpc/grpc-js";
import { TlsCredentials } from "./tls-credentials.ts";

/**
 * TLS for a channel whose caller verifies the server after the handshake. The channel cannot reconnect, so that all of its
 * calls reach the server that has presented `peer`.
 */
export class SingleConnectionCredentials extends TlsCredentials {
  peer: X509Certificate | undefined;
  #isUsed = false;

  override _createSecureConnector(
    ...all: Parameters<TlsCredentials["_createSecureConnector"]>
  ): experimental.SecureConnector {
    const inner = super._createSecureConnector(...all);
    return {
      ...inner,
      connect: async (plain) => {
        const secured = await inner.connect(plain);
        const socket = secured.socket as TLSSocket;
        if (this.#isUsed) {
          socket.destroy();
          throw new Error("the server closed the connection");
        }
        this.#isUsed = true;
        this.peer = socket.getPeerX509Certificate();
        return secured;
      },
    };
  }
}
