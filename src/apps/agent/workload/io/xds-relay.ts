import { once } from "node:events";
import { connect, type Socket } from "node:net";
import { connect as connectTls, type TLSSocket } from "node:tls";
import { splitHostPort } from "../../../../shared/core/host-port.ts";
import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import { parseSpiffeId } from "../../../../shared/core/spiffe-id.ts";
import { nameInCertificate } from "../../../../shared/listener/credentials.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { WorkloadIdentity } from "./workload-identity.ts";

/** A timeout is needed because a frozen replica accepts connections, but never finishes the handshake. */
const CONNECT_TIMEOUT_MS = 5_000;

/** The limit is high because the xDS clients of three languages open one connection for each service that they call. */
const MAX_CONNECTIONS = 1_000;

/** After a certificate renewal, each connection is replaced at a random time within this window. */
const MAX_REPLACE_MS = 60_000;

const KEEP_ALIVE_MS = 10_000;

/**
 * Relays xDS clients to the control plane under one identity. Each client gets its own connection, because replicas
 * identify clients by connection.
 */
export class XdsRelay {
  readonly #identity: WorkloadIdentity;
  readonly #replicas: readonly string[];
  readonly #log: Log;
  /** Maps each client socket to its TCP connection to a replica. */
  readonly #links = new Map<Socket, Socket | undefined>();
  #next: number;
  #isFailing = false;

  constructor(identity: WorkloadIdentity, replicas: readonly string[], log: Log) {
    this.#identity = identity;
    this.#replicas = replicas;
    this.#log = log;
    this.#next = Math.floor(Math.random() * replicas.length);
  }

  accept(client: Socket): void {
    client.on("error", () => client.destroy());
    if (this.#links.size >= MAX_CONNECTIONS) {
      client.destroy();
      return;
    }
    this.#links.set(client, undefined);
    client.once("close", () => this.#links.delete(client));
    void this.#relay(client);
  }

  stop(): void {
    for (const client of [...this.#links.keys()]) this.#cut(client);
  }

  async #relay(client: Socket): Promise<void> {
    const first = this.#next++;
    const problems: string[] = [];
    for (let i = 0; i < this.#replicas.length && !client.destroyed; i++) {
      const address = this.#replicas[(first + i) % this.#replicas.length] ?? "";
      try {
        this.#join(client, await this.#dial(client, address));
        return;
      } catch (error) {
        problems.push(`${address}: ${errorMessage(error)}`);
      }
    }
    if (!this.#isFailing && !client.destroyed)
      this.#log.warn({ problems }, "xDS clients cannot reach a control plane");
    this.#isFailing ||= !client.destroyed;
    client.destroy();
  }

  async #dial(client: Socket, address: string): Promise<TLSSocket> {
    const { cert, key } = this.#identity.svid();
    const { roots, trustDomain } = this.#identity.trust();
    const { host, port } = splitHostPort(address);
    const socket = connect({
      host,
      port,
      noDelay: true,
      keepAlive: true,
      keepAliveInitialDelay: KEEP_ALIVE_MS,
    });
    this.#links.set(client, socket);
    const secure = connectTls({
      socket,
      cert,
      key,
      ca: roots,
      ALPNProtocols: ["h2"],
      checkServerIdentity(_host, certificate) {
        const name = nameInCertificate(certificate) ?? "";
        const peer = parseSpiffeId(name);
        const isReplica = peer?.role === "replica" && peer.trustDomain === trustDomain;
        return isReplica ? undefined : new Error(`${name} is not a replica of the control plane`);
      },
    });
    secure.on("error", () => secure.destroy());
    socket.on("error", (error) => secure.destroy(error));
    try {
      await once(secure, "secureConnect", { signal: AbortSignal.timeout(CONNECT_TIMEOUT_MS) });
      return secure;
    } catch (error) {
      secure.destroy();
      throw error;
    }
  }

  #join(client: Socket, replica: TLSSocket): void {
    this.#isFailing = false;
    if (client.destroyed) {
      replica.destroy();
      return;
    }
    const { expiresAtMs } = this.#identity.svid();
    let timer: NodeJS.Timeout | undefined;
    // The connection must not outlive the certificate that it was made with.
    const unsubscribe = this.#identity.onChange(() => {
      const withinMs = Math.max(0, Math.min(MAX_REPLACE_MS, (expiresAtMs - Date.now()) / 2));
      timer ??= setTimeout(() => this.#cut(client), Math.random() * withinMs);
    });
    client.pipe(replica).pipe(client);
    replica.once("close", () => client.destroy());
    client.once("close", () => {
      unsubscribe();
      clearTimeout(timer);
      replica.destroy();
    });
  }

  /**
   * Ends the connection with a TCP reset. After a clean close, the replica would assume that the client exited, and
   * drains would not wait.
   */
  #cut(client: Socket): void {
    const socket = this.#links.get(client);
    if (socket?.readyState === "open") socket.resetAndDestroy();
    else socket?.destroy();
    client.destroy();
  }
}
