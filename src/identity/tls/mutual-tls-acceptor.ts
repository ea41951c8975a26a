import type { Socket } from "node:net";
import type { TLSSocket } from "node:tls";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { type ServiceKey, splitServiceKey } from "../../shared/core/names.ts";
import { parseSpiffeId, serviceSpiffeId } from "../../shared/core/spiffe-id.ts";
import { takeClientChain } from "../../shared/listener/client-chain.ts";
import { isRelayed } from "../../shared/listener/relay-greeting.ts";
import type { ServerCertificates } from "../../shared/tls/certificates.ts";
import type { ForeignCaller, InboundCaller, MeshIdentity, Svid } from "../mesh-identity.ts";
import { ConnectionLifetimes } from "./connection-lifetimes.ts";
import { identityInCertificate } from "./peer-identity.ts";
import { answerRenewal, channelBindingOf, isRenewalConnection } from "./renewal-protocol.ts";
import { rootsOfAllRegions, VerifiedPeer } from "./verified-peer.ts";

/** The delay before a rejected anonymous caller must reconnect, which limits the rate of its handshakes. */
const RECONNECT_AFTER_MS = 1_000;

/** Counts a connection from another region. @returns a function to call when the connection closes */
export type ForeignConnectionCounter = () => () => void;

/** The server side of mutual TLS for one service: provides its certificate and identifies its callers. */
export class MutualTlsAcceptor {
  readonly certificates: ServerCertificates;
  readonly #identity: MeshIdentity;
  readonly #lifetimes: ConnectionLifetimes;
  readonly #service: ServiceKey | undefined;
  readonly #countForeign: ForeignConnectionCounter | undefined;
  #own: Svid;

  /**
   * @param service omitted for the program's own ports, which present its first identity
   * @param countForeign makes the port accept other regions' services. Default: it trusts only this cluster's roots.
   * @throws MeshError PERMISSION_DENIED when the program did not join for that service
   */
  constructor(
    identity: MeshIdentity,
    service?: ServiceKey,
    countForeign?: ForeignConnectionCounter,
  ) {
    this.#countForeign = countForeign;
    this.#identity = identity;
    this.#service = service;
    this.#lifetimes = new ConnectionLifetimes(identity);
    const own = this.#current();
    if (own === undefined && service !== undefined) throw notJoinedFor(identity, service);
    this.#own = own ?? identity.svids()[0];
    this.certificates = {
      current: () => {
        this.#own = this.#current() ?? this.#own;
        const trust = identity.trust();
        return { ...this.#own, clientCa: countForeign ? rootsOfAllRegions(trust) : trust.roots };
      },
      onChange: (listener) => identity.onChange(listener),
    };
  }

  /**
   * Identifies the caller of a connection. Call it once per connection, after the handshake.
   * @param replace makes the caller use another connection for new requests
   */
  identifyCaller(socket: Socket | TLSSocket, replace: () => void): InboundCaller {
    if (!("encrypted" in socket)) return new AnonymousCaller(replace);
    socket.disableRenegotiation();
    const leaf = takeClientChain(socket);
    const peer = leaf && socket.authorized ? VerifiedPeer.of(leaf) : undefined;
    const region = peer && this.#regionOf(peer);
    if (region === undefined && isRelayed(socket)) {
      this.#lifetimes.add({ socket, own: this.#own, peer: undefined, replace });
      const distrust =
        "a caller that comes through the relay needs a valid certificate of a connected region; check `weir regions`";
      return { id: "", distrust };
    }
    if (leaf === undefined) return new AnonymousCaller(replace);
    if (peer !== undefined) {
      if (region !== undefined && this.#countForeign && !socket.destroyed)
        socket.once("close", this.#countForeign());
      const connection = { socket, own: this.#own, peer, region, replace };
      this.#lifetimes.add(connection);
      return new VerifiedCaller(connection, this.#identity, Boolean(socket.alpnProtocol));
    }
    this.#lifetimes.add({ socket, own: this.#own, peer, replace });
    const fault = socket.authorized ? "it names no identity" : String(socket.authorizationError);
    const name = identityInCertificate(leaf)?.id;
    const remedy =
      fault === "CERT_HAS_EXPIRED"
        ? "its agent renews it once it reaches the control plane"
        : "join this cluster with a token of it";
    const whose = name === undefined ? "its certificate" : `its certificate for ${name}`;
    return { id: "", distrust: `${whose} is not valid in this mesh (${fault}); ${remedy}` };
  }

  /** Handles a renewal connection. Call it before `identifyCaller`. @returns `false` for any other connection */
  tryHandleRenewal(socket: Socket): boolean {
    if (!isRenewalConnection(socket)) return false;
    socket.disableRenegotiation();
    const leaf = takeClientChain(socket);
    const peer = leaf && socket.authorized ? VerifiedPeer.of(leaf) : undefined;
    // A probe takes any answer as proof of trust, and a disconnected region with a shared root passes the handshake.
    if (peer === undefined || !this.#trusts(peer)) socket.destroy();
    else void answerRenewal(socket, (bindings) => this.#renew(peer, bindings));
    return true;
  }

  #trusts(peer: VerifiedPeer): boolean {
    return (
      peer.whyDistrusted(this.#identity.trust(), Date.now(), this.#regionOf(peer)) === undefined
    );
  }

  #renew(peer: VerifiedPeer, bindings: ReadonlySet<string>): string[] {
    const region = this.#regionOf(peer);
    if (!this.#trusts(peer)) return [];
    const renewed: string[] = [];
    for (const connection of this.#lifetimes.connections) {
      const binding =
        connection.region === region && peer.hasSameHolderAs(connection.peer)
          ? channelBindingOf(connection.socket)
          : undefined;
      if (binding === undefined || !bindings.has(binding)) continue;
      connection.peer = peer;
      renewed.push(binding);
    }
    return renewed;
  }

  #regionOf(peer: VerifiedPeer): string | undefined {
    return this.#countForeign && peer.regionIn(this.#identity.trust());
  }

  #current(): Svid | undefined {
    if (this.#service === undefined) return this.#identity.svids()[0];
    const wanted = serviceSpiffeId(this.#identity.trust().trustDomain, this.#service);
    return this.#identity.svids().find(({ id }) => id === wanted);
  }
}

/**
 * A caller without a certificate. A rejection forces a reconnect, as the caller may have a certificate by then: gRPC
 * clients otherwise keep their connection, and Go clients only present a certificate whose root the server names.
 */
class AnonymousCaller implements InboundCaller {
  readonly id = "";
  readonly distrust = undefined;
  readonly #replace: () => void;
  #timer: NodeJS.Timeout | undefined;

  constructor(replace: () => void) {
    this.#replace = replace;
  }

  refused(): void {
    this.#timer ??= setTimeout(this.#replace, RECONNECT_AFTER_MS).unref();
  }
}

interface VerifiedConnection {
  readonly peer: VerifiedPeer;
  readonly region: string | undefined;
}

class VerifiedCaller implements InboundCaller {
  readonly id: string;
  readonly foreign: ForeignCaller | undefined;
  readonly isProxy: boolean;
  /** The connection's `peer` changes when its certificate is renewed. */
  readonly #connection: VerifiedConnection;
  readonly #identity: MeshIdentity;

  constructor(connection: VerifiedConnection, identity: MeshIdentity, isProxy: boolean) {
    this.id = connection.peer.identity.id;
    this.isProxy = isProxy;
    this.#connection = connection;
    this.#identity = identity;
    const { region } = connection;
    if (region === undefined) return;
    const name = parseSpiffeId(this.id);
    // `distrust` rejects the other roles.
    if (name?.role !== "service") return;
    const service = name.name as ServiceKey;
    this.foreign = {
      region,
      service,
      localId: serviceSpiffeId(identity.trust().trustDomain, service),
    };
  }

  get distrust(): string | undefined {
    const { peer, region } = this.#connection;
    return peer.whyDistrusted(this.#identity.trust(), Date.now(), region);
  }
}

function notJoinedFor(identity: MeshIdentity, key: ServiceKey): MeshError {
  const ids = identity.svids().map(({ id }) => id);
  const { namespace, service } = splitServiceKey(key);
  return new MeshError(
    "PERMISSION_DENIED",
    `there is no certificate for ${key}, only for ${ids.join(", ")}: join with a token for it (weir token create --service ${namespace}/${service})`,
  );
}
