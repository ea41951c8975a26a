import type { Socket } from "node:net";
import { type CallCredentials, ChannelCredentials, type experimental } from "@grpc/grpc-js";

type SecureConnector = experimental.SecureConnector;
type CreateArguments = Parameters<ChannelCredentials["_createSecureConnector"]>;

/**
 * Credentials that track the sockets of their channel, so that these can be closed with it. Otherwise a
 * channel that is closed while it waits for a frozen server's settings leaves its connection open, and an
 * agent would leak one for each attempt until it runs out of file descriptors.
 * Source: grpc-js 1.14, subchannel.ts: only a subchannel that is ready shuts its transport down.
 */
export class SocketTrackingCredentials extends ChannelCredentials {
  readonly #inner: ChannelCredentials;
  readonly #sockets = new Set<Socket>();
  #isClosed = false;

  constructor(inner: ChannelCredentials) {
    super();
    this.#inner = inner;
  }

  /** Closes every connection, including those still being opened. */
  destroy(): void {
    this.#isClosed = true;
    for (const socket of this.#sockets) socket.destroy();
    this.#sockets.clear();
  }

  _isSecure(): boolean {
    return this.#inner._isSecure();
  }

  /** Compares by identity, because channels with equal credentials would share connections. */
  _equals(other: ChannelCredentials): boolean {
    return this === other;
  }

  _createSecureConnector(
    target: CreateArguments[0],
    options: CreateArguments[1],
    callCredentials?: CallCredentials,
  ): SecureConnector {
    const inner = this.#inner._createSecureConnector(target, options, callCredentials);
    return {
      connect: (socket) => {
        this.#own(socket);
        return inner.connect(socket);
      },
      waitForReady: () => inner.waitForReady(),
      getCallCredentials: () => inner.getCallCredentials(),
      destroy: () => inner.destroy(),
    };
  }

  #own(socket: Socket): void {
    if (this.#isClosed) {
      socket.destroy();
      return;
    }
    this.#sockets.add(socket);
    socket.once("close", () => this.#sockets.delete(socket));
  }
}
