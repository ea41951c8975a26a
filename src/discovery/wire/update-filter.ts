import {
  type Removal,
  ResourceType,
  type ResourceUpdate,
  UpdateKind,
  WatchResponse,
} from "../../gen/weir/v1/discovery.ts";
import { type Endpoint, RemovalReason } from "../../gen/weir/v1/types.ts";
import {
  digestAdd,
  digestRemove,
  EMPTY_DIGEST,
  type EndpointSetDigest,
} from "../../shared/core/digest.ts";
import { hasMetadata } from "../../shared/core/has-metadata.ts";
import { invariant } from "../../shared/core/invariant.ts";

type Metadata = ReadonlyMap<string, string>;

/** All watchers of a service receive the same frame, so it is decoded once for all filters. */
const decoded = new WeakMap<Uint8Array, ResourceUpdate>();

/**
 * Narrows the updates of one subscription to the endpoints with certain metadata. The result is still a valid stream:
 * each delta starts at the version of the previous message, and each digest describes the client's set.
 */
export class UpdateFilter {
  readonly #wanted: Metadata;
  /** The endpoints that the client has, by id. */
  readonly #sent = new Map<string, Pick<Endpoint, "hash" | "registrationId">>();
  #digest: EndpointSetDigest = EMPTY_DIGEST;
  #version = 0n;
  #isSettled = false;
  #hadRestarts = false;

  constructor(wanted: Metadata) {
    this.#wanted = wanted;
  }

  /**
   * @param frame an encoded `WatchResponse` that contains an update
   * @returns `undefined` for a delta that changes nothing for this client
   */
  apply(frame: Uint8Array): ResourceUpdate | undefined {
    const update = decode(frame);
    if (update.type !== ResourceType.RESOURCE_TYPE_ENDPOINTS) return update;
    const removals = update.removals.filter(({ id }) => this.#forget(id) !== undefined);
    if (startsNewSet(update)) {
      this.#sent.clear();
      this.#digest = EMPTY_DIGEST;
    }
    const upserts = update.upserts.filter((endpoint) => this.#admit(endpoint, removals));
    const isDelta = update.kind === UpdateKind.UPDATE_KIND_DELTA;
    const restarting = update.restarting.filter(({ metadata }) =>
      hasMetadata(metadata, this.#wanted),
    );
    const isEmpty =
      upserts.length + removals.length + restarting.length === 0 && !this.#hadRestarts;
    this.#hadRestarts = restarting.length > 0;
    if (isDelta && isEmpty && update.settled === this.#isSettled) return undefined;
    const fromVersion = isDelta ? this.#version : 0n;
    this.#version = update.version;
    this.#isSettled = update.settled;
    return { ...update, fromVersion, upserts, removals, restarting, digest: this.#digest };
  }

  /** Returns whether the endpoint matches the filter. If a sent endpoint no longer matches, adds a removal. */
  #admit({ id, hash, registrationId, metadata }: Endpoint, removals: Removal[]): boolean {
    const previous = this.#forget(id);
    if (hasMetadata(metadata, this.#wanted)) {
      this.#sent.set(id, { hash, registrationId });
      this.#digest = digestAdd(this.#digest, hash);
      return true;
    }
    if (previous !== undefined)
      removals.push({
        id,
        registrationId: previous,
        reason: RemovalReason.REMOVAL_REASON_FILTERED,
        contentVersion: [],
      });
    return false;
  }

  /** @returns the registration id that the client had for this endpoint */
  #forget(id: string): string | undefined {
    const sent = this.#sent.get(id);
    if (sent === undefined) return undefined;
    this.#sent.delete(id);
    this.#digest = digestRemove(this.#digest, sent.hash);
    return sent.registrationId;
  }
}

function startsNewSet({ kind, chunk }: ResourceUpdate): boolean {
  return (
    kind === UpdateKind.UPDATE_KIND_ABSENT ||
    (kind === UpdateKind.UPDATE_KIND_SNAPSHOT && chunk === 0)
  );
}

function decode(frame: Uint8Array): ResourceUpdate {
  return decoded.getOrInsertComputed(frame, () => {
    const { message } = WatchResponse.decode(frame);
    invariant(message?.$case === "update", "a frame contains an update");
    return message.value;
  });
}
