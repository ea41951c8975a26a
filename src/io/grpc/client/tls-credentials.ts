import { connect, createSecureContext, type SecureContext } from "node:tls";
import { CallCredentials, ChannelCredentials, type experimental } from "@grpc/grpc-js";
import { hostOf } from "../../../core/model/host-port.ts";
import type { ClientCertificate } from "../../../ports/certificates.ts";
import { clientContext, serverIdentity } from "../../listener/tls-options.ts";

type CreateArguments = Parameters<ChannelCredentials["_createSecureConnector"]>;

/**
 * TLS for a channel. grpc-js's own credentials send an IP address as the server name, which TLS forbids
 * and Node warns about at every start. Source: RFC 6066, 3; grpc-js 1.14, channel-credentials.ts.
 */
export class TlsCredentials extends ChannelCredentials {
  readonly #context: SecureContext;
  readonly #serverName: string | undefined;

  /** @param serverName in the server's certificate, where it differs from the address. */
  constructor(certificate: ClientCertificate, serverName: string | undefined) {
    super();
    this.#serverName = serverName;
    this.#context = createSecureContext(clientContext(certificate));
  }

  _isSecure(): boolean {
    return true;
  }

  _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  _createSecureConnector(
    target: CreateArguments[0],
    channel: CreateArguments[1],
    callCredentials: CallCredentials = CallCredentials.createEmpty(),
  ): experimental.SecureConnector {
    const authority: unknown = channel["grpc.default_authority"];
    const name = typeof authority === "string" ? authority : target.path;
    const options = {
      secureContext: this.#context,
      ALPNProtocols: ["h2"],
      ...serverIdentity(this.#serverName ?? hostOf(name)),
    };
    return {
      connect: (socket) =>
        new Promise((resolve, reject) => {
          const secured = connect({ ...options, socket }, () =>
            resolve({ socket: secured, secure: true }),
          );
          secured.on("error", reject);
          secured.once("close", () =>
            reject(new Error("the connection closed during its handshake")),
          );
        }),
      waitForReady: async () => undefined,
      getCallCredentials: () => callCredentials,
      destroy: () => undefined,
    };
  }
}
