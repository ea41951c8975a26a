import type { MeshIdentity, Svid } from "../../../identity/mesh-identity.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { parseSpiffeId } from "../../../shared/core/spiffe-id.ts";
import type { ClusterTrust } from "../../../shared/core/trust.ts";

/** Exposes one service's certificate from an identity that may cover several services. `use` swaps that identity. */
export class ServiceIdentity implements MeshIdentity {
  readonly #service: ServiceKey;
  readonly #listeners = new Set<() => void>();
  #source: MeshIdentity;
  #unsubscribe: () => void = () => undefined;
  /** The certificates that the underlying identity had when last read. `#own` is selected from them. */
  #known: readonly Svid[];
  #own: readonly [Svid];

  /** @throws MeshError PERMISSION_DENIED if `source` has no certificate for the service */
  constructor(source: MeshIdentity, service: ServiceKey) {
    this.#service = service;
    this.#source = source;
    this.#known = source.svids();
    this.#own = [requireSvid(source, service)];
    this.use(source);
  }

  svids(): readonly [Svid] {
    const all = this.#source.svids();
    if (all !== this.#known) {
      this.#known = all;
      this.#own = [findSvid(this.#source, this.#service) ?? this.#own[0]];
    }
    return this.#own;
  }

  trust(): ClusterTrust {
    return this.#source.trust();
  }

  whyUnusable(): string | undefined {
    return this.#source.whyUnusable?.();
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Switches to another source identity, and notifies listeners as for a renewal. */
  use(source: MeshIdentity): void {
    const notify = (): void => {
      for (const listener of [...this.#listeners]) listener();
    };
    this.#unsubscribe();
    this.#source = source;
    this.#unsubscribe = source.onChange(notify);
    notify();
  }

  /** Unsubscribes from the underlying identity without stopping it, because other services may still use it. */
  stop(): void {
    this.#unsubscribe();
  }
}

/** @throws MeshError PERMISSION_DENIED if the identity has no certificate for the service */
export function requireSvid(identity: MeshIdentity, service: ServiceKey): Svid {
  const svid = findSvid(identity, service);
  if (svid !== undefined) return svid;
  const ids = identity.svids().map(({ id }) => id);
  throw new MeshError(
    "PERMISSION_DENIED",
    `there is no certificate for ${service}, only for ${ids.join(", ")}: give its entry a join token (weir token create --service ${service})`,
  );
}

function findSvid(identity: MeshIdentity, service: ServiceKey): Svid | undefined {
  return identity.svids().find(({ id }) => {
    const named = parseSpiffeId(id);
    return named?.role === "service" && named.name === service;
  });
}
