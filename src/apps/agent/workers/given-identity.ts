import type { MeshIdentity } from "../../../identity/mesh-identity.ts";
import type { Credentials } from "./messages.ts";

/** A worker's copy of the identity that the primary keeps. */
export class WorkerIdentity implements MeshIdentity {
  readonly #listeners = new Set<() => void>();
  #credentials: Credentials;

  constructor(credentials: Credentials) {
    this.#credentials = credentials;
  }

  svids(): Credentials["svids"] {
    return this.#credentials.svids;
  }

  trust(): Credentials["trust"] {
    return this.#credentials.trust;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    return () => void this.#listeners.delete(listener);
  }

  /** Replaces the credentials. Unchanged parts keep their object identity. */
  replace({ svids, trust }: Credentials): void {
    const former = this.#credentials;
    this.#credentials = {
      svids: svids[0].cert === former.svids[0].cert ? former.svids : svids,
      trust: trust.version === former.trust.version ? former.trust : trust,
    };
    for (const listener of this.#listeners) listener();
  }
}
