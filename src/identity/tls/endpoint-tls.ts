import type { OnReadOpts } from "node:net";
import {
  type ConnectionOptions,
  checkServerIdentity,
  connect,
  createSecureContext,
  type PeerCertificate,
  type SecureContext,
  type TLSSocket,
} from "node:tls";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import { invariant } from "../../shared/core/invariant.ts";
import { type EndpointTls, MESH_TCP_PROTOCOL } from "../../shared/core/mesh-tls.ts";
import { MAX_REGIONS } from "../../shared/core/regions.ts";
import { serviceSpiffeId } from "../../shared/core/spiffe-id.ts";
import { trustOfRegion } from "../../shared/core/trust.ts";
import { MESH_TLS, tlsServerNameOptions } from "../../shared/listener/tls-options.ts";
import { clientSecureContext } from "../../shared/tls/client-context.ts";
import type { MeshIdentity, Svid } from "../mesh-identity.ts";
import { BackendSessions } from "./backend-sessions.ts";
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
  /** See `MeshConnection.distrusted`. */
  readonly distrusted?: () => void;
}

interface MeshContext {
  readonly own: Svid;
  readonly roots: string;
  readonly context: SecureContext;
}

/** Opens TLS connections to endpoints, and verifies them before `secureConnect`. Sessions within the mesh are never resumed. */
export class TlsDialer {
  readonly #identity: MeshIdentity | undefined;
  readonly #lifetimes: ConnectionLifetimes | undefined;
  readonly #renewer: ConnectionRenewer | undefined;
  readonly #sessions = new BackendSessions();
  /** The cached TLS contexts for mesh connections, by region. Reusing one saves a quarter of a handshake's cost. */
  readonly #meshContexts = new Map<string | undefined, MeshContext>();

  /** @param identity required to dial endpoints inside the mesh */
  constructor(identity?: MeshIdentity) {
    this.#identity = identity;
    this.#lifetimes =
      identity && new ConnectionLifetimes(identity, (lasting) => this.#renewer?.renewDue(lasting));
    this.#renewer = identity && new ConnectionRenewer(identity);
  }

  connect({ tls, address, protocols, options, replace, distrusted }: TlsDialOptions): TLSSocket {
    if (tls.kind === "backend") {
      const name = tls.serverName ?? (address.kind === "unix" ? "localhost" : address.value);
      const server = `${name} ${address.value} ${options.port ?? ""}`;
      return this.#sessions.connect(server, clientSecureContext({ ca: tls.ca }), {
        ...options,
        ...(protocols.length > 0 && { ALPNProtocols: [...protocols] }),
        rejectUnauthorized: true,
        servername: tlsServerNameOptions(name).servername ?? "",
        checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate),
      });
    }
    const socket: TLSSocket = this.#connectMesh(tls, protocols, options, (own, peer) => {
      const connection = {
        socket,
        own,
        peer,
        replace,
        distrusted,
        region: tls.region,
        relayName: tls.relayName,
      };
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
    const { own, context } = this.#meshContext(identity, tls.region);
    return connect({
      ...options,
      ALPNProtocols: tls.isTcp ? [...protocols, MESH_TCP_PROTOCOL] : [...protocols],
      ...(tls.relayName !== undefined && { servername: tls.relayName }),
      secureContext: context,
      rejectUnauthorized: true,
      checkServerIdentity: (_, certificate: PeerCertificate) => {
        const trust = identity.trust();
        const { trustDomain } = trustOfRegion(trust, tls.region) ?? trust;
        const wanted = serviceSpiffeId(trustDomain, tls.service);
        const peer = VerifiedPeer.of(certificate);
        const why =
          peer?.identity.id === wanted
            ? peer.whyDistrusted(trust, Date.now(), tls.region)
            : `it is ${peer?.identity.id ?? "no member of the mesh"}, and not ${wanted}; its agent must join with a token for that service`;
        if (why !== undefined || peer === undefined)
          return Object.assign(new Error(why), { code: "CERT_REJECTED" });
        verified(own, peer);
        return undefined;
      },
    });
  }

  #meshContext(identity: MeshIdentity, region: string | undefined): MeshContext {
    const [own] = identity.svids();
    const trust = identity.trust();
    // After a region was removed, `checkServerIdentity` rejects every peer that the local roots let through.
    const { roots } = trustOfRegion(trust, region) ?? trust;
    const known = this.#meshContexts.get(region);
    if (known?.own === own && known.roots === roots) return known;
    if (this.#meshContexts.size > 2 * MAX_REGIONS) this.#meshContexts.clear();
    const context = createSecureContext({ ...MESH_TLS, cert: own.cert, key: own.key, ca: roots });
    const created = { own, roots, context };
    this.#meshContexts.set(region, created);
    return created;
  }
}
