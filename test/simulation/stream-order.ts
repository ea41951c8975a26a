import type { EndpointsUpdate } from "../../src/discovery/core/update.ts";
import type { Endpoint, EndpointRemoval } from "../../src/shared/core/endpoint.ts";
import type { ServiceKey } from "../../src/shared/core/names.ts";

/** An update reassembled from its chunks. */
export interface ReassembledUpdate {
  readonly upserts: readonly Endpoint[];
  readonly removals: readonly EndpointRemoval[];
}

interface Collected {
  readonly version: number;
  nextChunk: number;
  readonly upserts: Endpoint[];
  readonly removals: EndpointRemoval[];
}

/** Checks the order on a Watch stream: versions increase, deltas match the held version, and chunks arrive in order. */
export class StreamOrderCheck {
  readonly #violate: (what: string) => void;
  readonly #versions = new Map<ServiceKey, number>();
  readonly #collected = new Map<ServiceKey, Collected>();

  constructor(violate: (what: string) => void) {
    this.#violate = violate;
  }

  /** Checks one message of the stream. @returns the reassembled update if this message is its last chunk */
  received(
    key: ServiceKey,
    update: EndpointsUpdate,
    heldVersion: number | undefined,
  ): ReassembledUpdate | undefined {
    const { kind, version, fromVersion } = update;
    const last = this.#versions.get(key);
    if (last !== undefined && version < last) {
      this.#violate(`was told version ${version} of ${key} after ${last}`);
    }
    if (kind === "delta") {
      if (fromVersion !== heldVersion) {
        this.#violate(`got a delta of ${key} from ${fromVersion} and holds ${heldVersion}`);
      }
      if (version <= fromVersion) this.#violate(`got a delta of ${key} that leads nowhere`);
    }
    this.#versions.set(key, version);
    if (kind !== "snapshot") {
      this.#collected.delete(key);
      return update;
    }
    return this.#chunk(key, update);
  }

  #chunk(key: ServiceKey, update: EndpointsUpdate): ReassembledUpdate | undefined {
    const { version, chunk } = update;
    if (chunk === 0) {
      this.#collected.set(key, { version, nextChunk: 0, upserts: [], removals: [] });
    }
    const collected = this.#collected.get(key);
    if (collected?.version !== version || collected.nextChunk !== chunk) {
      this.#violate(`got chunk ${chunk} of a snapshot of ${key} out of turn`);
      return undefined;
    }
    collected.nextChunk++;
    collected.upserts.push(...update.upserts);
    collected.removals.push(...update.removals);
    if (!update.isLastChunk) return undefined;
    this.#collected.delete(key);
    return collected;
  }
}
