import type { ServiceKey } from "../shared/core/names.ts";
import { servicesOfIds } from "../shared/core/own-namespace.ts";
import type { ClusterTrust } from "../shared/core/trust.ts";

/** A service of another region that calls an inbound port. */
export interface ForeignCaller {
  readonly region: string;
  readonly service: ServiceKey;
  /** The SPIFFE ID of the local service with the same name, whose access rules apply. */
  readonly localId: string;
}

/** A client of an inbound port with mutual TLS. */
export interface InboundCaller {
  /** The caller's verified SPIFFE ID; `""` without a valid certificate. */
  readonly id: string;
  /** The reason to reject the caller regardless of access rules; `undefined` if the caller is trusted. */
  readonly distrust: string | undefined;
  readonly foreign?: ForeignCaller | undefined;
  /**
   * Whether the caller has an identity and has negotiated an HTTP protocol, so that its word on a request's origin counts.
   * An agent negotiates none when it only relays an application's bytes. Default: `false`.
   */
  readonly isProxy?: boolean;
  /** Called when one of the caller's requests is rejected. */
  refused?(): void;
}

/** An X.509 SVID with its key. */
export interface Svid {
  /** The SPIFFE ID. */
  readonly id: string;
  /** PEM: the leaf, followed by its chain without the root. */
  readonly cert: string;
  /** PEM, PKCS #8. */
  readonly key: string;
  /** Milliseconds since 1970. */
  readonly expiresAtMs: number;
}

/**
 * A program's identities, which are renewed automatically. `svids` and `trust` return the same object until it is
 * replaced.
 */
export interface MeshIdentity {
  /** Returns one SVID for each identity that the program joined for. Outgoing calls use the first. */
  svids(): readonly [Svid, ...Svid[]];
  trust(): ClusterTrust;
  /** Returns why peers reject this identity, if the reason is known locally. */
  whyUnusable?(): string | undefined;
  /** Calls `listener` after the SVIDs or the trust bundle are replaced. @returns a function that unsubscribes. */
  onChange(listener: () => void): () => void;
}

/** Returns the services that a program has joined the mesh for. */
export function certifiedServices(identity: MeshIdentity | undefined): ServiceKey[] {
  return servicesOfIds(identity?.svids().map(({ id }) => id) ?? []);
}
