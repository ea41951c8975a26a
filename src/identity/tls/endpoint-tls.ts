import type { OnReadOpts } from "node:net";
import {
  type ConnectionOptions,
  connect,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type TLSSocket,
} from "node:tls";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { invariant } from "../../shared/core/invariant.ts";
import { type EndpointTls, MESH_TCP_PROTOCOL } from "../../shared/core/mesh-tls.ts";
import { serviceSpiffeId } from "../../shared/core/spiffe-id.ts";
import {
  checkServerName,
  clientTlsOptions,
  MESH_TLS,
  tlsServerNameOptions,
} from "../../shared/listener/tls-options.ts";
import type { MeshIdentity, Svid } from "../mesh-identity.ts";
import { ConnectionLifetimes } from "./connection-lifetimes.ts";
import { ConnectionRenewer } from "./connection-renewer.ts";
import { RENEWAL_PROTOCOL } from "./renewal-protocol.ts";
import { VerifiedPeer } from "./verified-peer.ts";

export interface TlsDialOptions {
  readonly tls: EndpointTls;
  readonly address: AttemptTarget["address"];
  /** Offered by ALPN. */
  readonly protocols: readonly string[];
  /** The address to connect to, or an already connected socket. */
  readonly options: ConnectionOptions & { readonly onread?: OnReadOpts };
  /** Called when new requests should move to another connection, because a certificate is about to become invalid. */
  readonly replace: () => void;
}

/** Opens TLS connections to endpoints, and verifies them before `secureConnect`. Sessions are never resumed. */
export class TlsDialer {
  readonly #identity: MeshIdentity | undefined;
  readonly #lifetimes: ConnectionLifetimes | undefined;
  readonly #renewer: ConnectionRenewer | undefined;
  /** The cached TLS context for mesh connections. Reusing it saves a quarter of a handshake's cost. */
  #mesh:
    | { readonly own: Svid; readonly roots: string; readonly context: SecureContext }
    | undefined;
  readonly #backends = new WeakMap<EndpointTls, SecureContext>();

  /** @param identity required to dial endpoints inside the mesh */
  constructor(identity?: MeshIdentity) {
    this.#identity = identity;
    this.#lifetimes =
      identity && new ConnectionLifetimes(identity, (lasting) => this.#renewer?.renewDue(lasting));
    this.#renewer = identity && new ConnectionRenewer(identity);
  }

  connect({ tls, address, protocols, options, replace }: TlsDialOptions): TLSSocket {
    if (tls.kind === "backend") {
      const name = tls.serverName ?? (address.kind === "unix" ? "localhost" : address.value);
      return connect({
        ...options,
        ...(protocols.length > 0 && { ALPNProtocols: [...protocols] }),
        secureContext: this.#backendContext(tls),
        rejectUnauthorized: true,
        servername: tlsServerNameOptions(name).servername ?? "",
        checkServerIdentity: (_, certificate) => checkServerName(name, certificate),
      });
    }
    const socket: TLSSocket = this.#connectMesh(tls, protocols, options, (own, peer) => {
      const connection = { socket, own, peer, replace };
      this.#lifetimes?.add(connection);
      this.#renewer?.add(connection, (host, port, verified) =>
        this.#connectMesh(tls, [RENEWAL_PROTOCOL], { host, port }, verified),
      );
    });
    return socket;
  }

  #connectMesh(
    tls: EndpointTls & { kind: "mesh" },
    protocols: readonly string[],
    options: TlsDialOptions["options"],
    verified: (own: Svid, peer: VerifiedPeer) => void,
  ): TLSSocket {
    const identity = this.#identity;
    invariant(identity !== undefined, "mutual TLS is chosen only with an identity");
    const { own, context } = this.#meshContext(identity);
    return connect({
      ...options,
      ALPNProtocols: tls.isTcp ? [...protocols, MESH_TCP_PROTOCOL] : [...protocols],
      secureContext: context,
      rejectUnauthorized: true,
      checkServerIdentity: (_, certificate: PeerCertificate) => {
        const trust = identity.trust();
        const wanted = serviceSpiffeId(trust.trustDomain, tls.service);
        const peer = VerifiedPeer.of(certificate);
        const why =
          peer?.identity.id === wanted
            ? peer.whyDistrusted(trust, Date.now())
            : `it is ${peer?.identity.id ?? "no member of the mesh"}, and not ${wanted}; its agent must join with a token for that service`;
        if (why !== undefined || peer === undefined)
          return Object.assign(new Error(why), { code: "CERT_REJECTED" });
        verified(own, peer);
        return undefined;
      },
    });
  }

  #meshContext(identity: MeshIdentity): { readonly own: Svid; readonly context: SecureContext } {
    const [own] = identity.svids();
    const { roots } = identity.trust();
    if (this.#mesh?.own !== own || this.#mesh.roots !== roots) {
      const context = createSecureContext({ ...MESH_TLS, cert: own.cert, key: own.key, ca: roots });
      this.#mesh = { own, roots, context };
    }
    return this.#mesh;
  }

  #backendContext(tls: EndpointTls & { kind: "backend" }): SecureContext {
    const context =
      this.#backends.get(tls) ?? createSecureContext(clientTlsOptions({ ca: tls.ca }));
    this.#backends.set(tls, context);
    return context;
  }
}
