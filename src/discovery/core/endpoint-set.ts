import { DRAINING_RANK, endpointRank } from "../../balancing/core/endpoint-class.ts";
import { isInSubset, type LabelSubset } from "../../routing/core/label-subset.ts";
import {
  digestAdd,
  digestRemove,
  digestsEqual,
  EMPTY_DIGEST,
  type EndpointSetDigest,
} from "../../shared/core/digest.ts";
import type { Endpoint, EndpointRemoval } from "../../shared/core/endpoint.ts";
import { type InstanceId, type RegistrationId, serviceKey } from "../../shared/core/names.ts";
import { splitImportKey } from "../../shared/core/regions.ts";
import type { EndpointChange, EndpointUpdateResult } from "./apply-result.ts";
import { isFurtherOut, isOlderContent, isOlderProcess, withoutOlderState } from "./older-state.ts";
import { RetiredRegistrations, UNKNOWN_LAST_VERSION } from "./retired-registrations.ts";
import { storedBytesOf } from "./stored-bytes.ts";
import type { EndpointsUpdate, RejectedEndpoint, ResumeToken } from "./update.ts";
import { whyEndpointUnusable } from "./usable-endpoint.ts";

/**
 * The maximum number of endpoints per service (about 40 MB), far above the largest service. A server that sends more is
 * faulty.
 */
const MAX_ENDPOINTS = 100_000;

/** One digest mismatch may be a race that the next update repairs. Two in a row mean that the set is wrong. */
const MISMATCHES_UNTIL_ALARM = 2;

/** The fields that tell whether an update may be older than the agent's current state. */
type Freshness = Pick<EndpointsUpdate, "settled" | "lacksResources">;

const SETTLED: Freshness = { settled: true };

/** Returns the subsets in which a draining endpoint needs a replacement of the same subset. It is rarely called. */
type DrainSubsets = () => readonly LabelSubset[] | undefined;

interface Slot {
  /** The endpoint as the server lists it, even if the agent does not use it; `undefined` if it is not listed. */
  listed: Endpoint | undefined;
  /** The endpoint used for routing; `undefined` if it was unusable or had already ended when first listed. */
  readonly content: Endpoint | undefined;
  /** Whether an unsettled server omits the endpoint or lists an older state. It is kept until a settled update. */
  isHeld: boolean;
  /** The highest operator revision seen for the process of `content`, also in updates that were ignored as outdated. */
  readonly seenRevision: number;
}

/**
 * An agent's copy of one service's endpoints. Tracks the endpoints that the server lists, which the version and digest
 * describe, separately from the endpoints that the agent routes to. The agent does not route to rejected endpoints or
 * ended registrations. If an unsettled server omits an endpoint or lists an older state, the agent keeps ("holds") the
 * known state until the next settled update.
 */
export class EndpointSet {
  readonly #slots = new Map<InstanceId, Slot>();
  readonly #retired: RetiredRegistrations;
  #digest: EndpointSetDigest = EMPTY_DIGEST;
  #cursor: { readonly epoch: number; readonly version: number } | undefined;
  readonly #chunks = new SnapshotChunks();
  #mismatchCount = 0;
  #heldCount = 0;
  /** Created on demand, because an agent has thousands of sets. */
  #draining: Map<InstanceId, Endpoint> | undefined;
  /** The listed endpoints that could replace a draining one, but that the agent does not use as they are listed. */
  #refused: Set<Endpoint> | undefined;
  #endpoints: readonly Endpoint[] | undefined;

  constructor(retired: RetiredRegistrations = new RetiredRegistrations()) {
    this.#retired = retired;
  }

  /** Returns the endpoints to route to, including held endpoints. Returns the same array until the set changes. */
  endpoints(): readonly Endpoint[] {
    if (this.#endpoints === undefined) {
      const list: Endpoint[] = [];
      for (const { content } of this.#slots.values()) if (content !== undefined) list.push(content);
      this.#endpoints = list;
    }
    return this.#endpoints;
  }

  get(id: InstanceId): Endpoint | undefined {
    return this.#slots.get(id)?.content;
  }

  /** Like `endpoints().find`, without building the list. */
  find(isWanted: (endpoint: Endpoint) => boolean): Endpoint | undefined {
    for (const { content } of this.#slots.values())
      if (content && isWanted(content)) return content;
    return undefined;
  }

  get isEmpty(): boolean {
    return this.find(() => true) === undefined;
  }

  draining(): Endpoint[] {
    return [...(this.#draining?.values() ?? [])];
  }

  /** The number of stored endpoints, including unusable ones. */
  get size(): number {
    return this.#slots.size;
  }

  /** Estimates the memory of the stored endpoints, including unusable ones. Takes linear time. */
  measureBytes(): number {
    let bytes = 0;
    for (const { listed, content } of this.#slots.values())
      bytes += Math.max(storedBytesOf(listed), storedBytesOf(content));
    return bytes;
  }

  /** The number of endpoints that are retained, or left unchanged, only because the server is unsettled. */
  get heldCount(): number {
    return this.#heldCount;
  }

  /** `undefined` before the first update. */
  get version(): number | undefined {
    return this.#cursor?.version;
  }

  /** The state to resume from; `undefined` when the server must send a snapshot. */
  resumeToken(): ResumeToken | undefined {
    return this.#cursor && { ...this.#cursor, digest: this.#digest };
  }

  /** Discards the resume position but keeps the endpoints, so the next update will be a snapshot. */
  forgetPosition(): void {
    this.#cursor = undefined;
    this.#chunks.forget();
    // Reset the count, so that the first chunk of the new snapshot does not report a digest mismatch.
    this.#mismatchCount = 0;
  }

  /** Loads saved endpoints; only valid before the first update. */
  restore(endpoints: readonly Endpoint[], resume: ResumeToken | undefined): void {
    const effects = newEffects();
    for (const endpoint of endpoints.slice(0, MAX_ENDPOINTS))
      this.#upsert(endpoint, SETTLED, effects);
    this.#endpoints = undefined;
    // Ignore a resume token that does not match the endpoints, or the server would send deltas for another set.
    if (resume !== undefined && digestsEqual(resume.digest, this.#digest)) {
      this.#cursor = { epoch: resume.epoch, version: resume.version };
    }
  }

  /**
   * @param epoch the sending server's epoch. Versions are comparable only within one epoch.
   * @param subsets the subsets of the service's Route, which decide whether a refused endpoint holds a drain
   */
  apply(update: EndpointsUpdate, epoch: number, subsets?: DrainSubsets): EndpointUpdateResult {
    const effects = newEffects();
    const outcome = this.#applyUpdate(update, epoch, effects);
    const digestMismatch = this.#mismatchCount >= MISMATCHES_UNTIL_ALARM;
    const held = this.#heldCount > 0 || this.#ignoresReplacement(subsets);
    return { outcome, ...effects, digestMismatch, held };
  }

  #applyUpdate(
    update: EndpointsUpdate,
    epoch: number,
    effects: Effects,
  ): EndpointUpdateResult["outcome"] {
    if (update.kind !== "snapshot") this.#chunks.forget();
    switch (update.kind) {
      case "pending":
        return "kept";
      case "resumed":
        for (const { content } of this.#slots.values()) noteDraining(content, effects);
        break;
      case "delta":
        if (this.#cursor?.version !== update.fromVersion || this.#cursor.epoch !== epoch) {
          return "out-of-step";
        }
        effects.changes = [];
        this.#merge(update, update, effects);
        break;
      case "snapshot": {
        const collected = this.#chunks.add(update);
        if (collected === undefined) return "out-of-step";
        if (!update.isLastChunk) return "collected";
        this.#chunks.forget();
        this.#unlistExcept(new Set(collected.upserts.map(({ id }) => id)));
        this.#merge(collected, update, effects);
        break;
      }
      case "absent":
        this.#unlistExcept(new Set());
        this.#merge({ upserts: [], removals: update.removals }, update, effects);
        break;
    }
    if (update.settled) this.#dropHeld(update, effects);
    if (effects.changed) this.#endpoints = undefined;
    this.#cursor = { epoch, version: update.version };
    this.#verify(update);
    return "applied";
  }

  /** Applies upserts and removals. Explicit removals have a known reason, so they apply even from an unsettled server. */
  #merge(
    { upserts, removals }: Pick<EndpointsUpdate, "upserts" | "removals">,
    freshness: Freshness,
    effects: Effects,
  ): void {
    const upserted = new Map<InstanceId, RegistrationId>();
    for (const upsert of upserts) {
      upserted.set(upsert.id, upsert.registrationId);
      this.#upsert(upsert, freshness, effects);
    }
    for (const removal of removals) {
      if (removal.reason === "evicted") effects.evicted.push(removal.id);
      const winner = upserted.get(removal.id);
      if (winner === undefined) this.#remove(removal, freshness, effects);
      // An upsert in the same update replaces the removed process.
      else if (winner !== removal.registrationId) this.#retired.removed(removal, undefined);
    }
  }

  #upsert(endpoint: Endpoint, freshness: Freshness, effects: Effects): void {
    const former = this.#slots.get(endpoint.id);
    if (former !== undefined) this.#uncount(former);
    const newer = this.#newerPartOf(endpoint, former?.content, freshness);
    const isHeld = this.#isBehind(endpoint, newer, freshness);
    const isKept = newer === undefined || (newer !== endpoint && newer === former?.content);
    const content = isKept ? former?.content : this.#contentOf(newer, former?.content, effects);
    const seenRevision = highestRevision(content, endpoint, former);
    this.#slots.set(endpoint.id, { listed: endpoint, content, isHeld, seenRevision });
    if (isHeld) this.#heldCount++;
    this.#noteIfRefused(endpoint, content);
    this.#digest = digestAdd(this.#digest, endpoint.hash);
    const isOutdated = isKept && content?.registrationId === endpoint.registrationId;
    // A repeated drain raises the revision even if its content is old.
    const repeatsDrain = endpoint.state === "draining" && content?.state === "draining";
    if (content !== endpoint && (!isOutdated || repeatsDrain)) this.#retired.saw(endpoint);
    // Report every draining endpoint, even an unused one, because the server waits for its in-flight count.
    noteDraining(content?.state === "draining" ? content : endpoint, effects);
    if (content === former?.content) return;
    this.#noteChange({ id: endpoint.id, former: former?.content, current: content }, effects);
    if (isOlderProcess(former?.content, endpoint)) this.#retire(former?.content);
    effects.changed = true;
    effects.urgent ||= content === undefined || isFurtherOut(content, former?.content);
  }

  #noteIfRefused(listed: Endpoint, content: Endpoint | undefined): void {
    const isUsed = content?.hash === listed.hash && content.state === listed.state;
    if (isUsed || !replacesDraining(listed)) return;
    this.#refused ??= new Set();
    this.#refused.add(listed);
  }

  /**
   * Whether the server offers older state than this agent knows, or a process that the agent has seen end or drain.
   * The server must not count such an endpoint as a drain's replacement.
   */
  #isBehind(offered: Endpoint, newer: Endpoint | undefined, { settled }: Freshness): boolean {
    return newer !== offered || (!settled && this.#retired.judge(offered) !== "allowed");
  }

  /** Strips stale state from an offered endpoint. @returns `undefined` if the agent has since seen the process leave */
  #newerPartOf(
    offered: Endpoint,
    known: Endpoint | undefined,
    { settled, lacksResources = false }: Freshness,
  ): Endpoint | undefined {
    if (settled) return offered;
    const isKnown = known?.registrationId === offered.registrationId;
    if (!isKnown && this.#retired.hasLeftSince(offered)) return undefined;
    return known === undefined ? offered : withoutOlderState(offered, known, lacksResources);
  }

  #contentOf(
    endpoint: Endpoint,
    former: Endpoint | undefined,
    effects: Effects,
  ): Endpoint | undefined {
    const isSameProcess = former?.registrationId === endpoint.registrationId;
    const reason = whyEndpointUnusable(endpoint);
    if (reason !== undefined) {
      effects.rejected.push({ id: endpoint.id, reason });
      // A drain applies even when the rest of the content is unusable.
      const drains = isSameProcess && endpoint.state === "draining";
      if (!drains || former === undefined) return former;
      return { ...former, state: "draining", isInMaintenance: endpoint.isInMaintenance };
    }
    switch (this.#retired.judge(endpoint)) {
      case "gone":
        return isSameProcess ? undefined : former;
      case "draining":
        return isSameProcess && former?.state === "draining"
          ? former
          : { ...endpoint, state: "draining" };
      case "allowed":
        this.#retired.accepted(endpoint);
        return newestOf(former, endpoint);
    }
  }

  /** Marks a replaced process as ended, so that a lagging replica cannot bring it back. */
  #retire(former: Endpoint | undefined): void {
    if (former !== undefined) this.#retired.removed({ ...former, reason: "superseded" }, undefined);
  }

  #remove(removal: EndpointRemoval, { settled }: Freshness, effects: Effects): void {
    const slot = this.#slots.get(removal.id);
    const known =
      slot?.content?.registrationId === removal.registrationId ? slot.content : undefined;
    // The process has registered again at another replica since this lease expired.
    if (slot && !settled && isOlderContent(removal.contentVersion, known?.contentVersion))
      return void this.#unlist(removal.id, slot);
    this.#retired.removed(removal, slot?.content, slot?.seenRevision);
    if (slot === undefined) return;
    const { listed, content } = slot;
    if (content?.registrationId !== removal.registrationId) {
      // The server does not list the held process, which may be newer than the removed process. Keep the held process.
      if (listed === undefined) return;
      // A lagging server listed and then removed a predecessor of the held process. Keep the held process.
      if (isOlderProcess(listed, content)) {
        this.#unlist(removal.id, slot);
        return;
      }
      // The id is free, so the process known here has ended too, even if the removed process was never seen.
      this.#retire(content);
    }
    this.#delete(removal.id, slot, effects);
    effects.changed = true;
    effects.urgent = true;
  }

  #noteChange(change: EndpointChange, effects: Effects): void {
    effects.changes?.push(change);
    if (change.current?.state !== "draining") return void this.#draining?.delete(change.id);
    this.#draining ??= new Map();
    this.#draining.set(change.id, change.current);
  }

  #delete(id: InstanceId, slot: Slot, effects: Effects): void {
    if (slot.content) this.#noteChange({ id, former: slot.content, current: undefined }, effects);
    this.#slots.delete(id);
    this.#uncount(slot);
  }

  #uncount({ listed, isHeld }: Slot): void {
    if (isHeld) this.#heldCount--;
    if (listed === undefined) return;
    this.#digest = digestRemove(this.#digest, listed.hash);
    this.#refused?.delete(listed);
  }

  #unlistExcept(kept: ReadonlySet<InstanceId>): void {
    for (const [id, slot] of this.#slots) {
      if (slot.listed !== undefined && !kept.has(id)) this.#unlist(id, slot);
    }
  }

  #unlist(id: InstanceId, slot: Slot): void {
    this.#uncount(slot);
    if (slot.content === undefined) {
      this.#slots.delete(id);
      return;
    }
    slot.listed = undefined;
    slot.isHeld = true;
    this.#heldCount++;
  }

  #dropHeld({ namespace, service }: EndpointsUpdate, effects: Effects): void {
    if (this.#heldCount === 0) return;
    // Only an import's saved copies can outlive a deregistration for long, because they do not expire.
    const last = splitImportKey(serviceKey(namespace, service)) && {
      contentVersion: UNKNOWN_LAST_VERSION,
    };
    for (const [id, slot] of this.#slots) {
      if (slot.listed === undefined) {
        if (slot.content !== undefined) this.#retired.left({ ...slot.content, ...last });
        this.#delete(id, slot, effects);
      } else if (slot.isHeld) this.#upsert(slot.listed, SETTLED, effects);
    }
    effects.changed = true;
    effects.urgent = true;
  }

  #verify({ kind, digest }: EndpointsUpdate): void {
    // The server has compared the digests itself before it sends `resumed`.
    const matches = kind === "resumed" || digestsEqual(digest, this.#digest);
    this.#mismatchCount = matches ? 0 : this.#mismatchCount + 1;
  }

  /**
   * Whether requests still go to a draining endpoint, because the agent refuses every replacement that the server lists.
   * Even a settled server can list an ended process, for example after it was restored from a backup.
   */
  #ignoresReplacement(subsets: DrainSubsets | undefined): boolean {
    if (!this.#draining?.size || !this.#refused?.size) return false;
    const refused = [...this.#refused];
    return [undefined, ...(subsets?.() ?? [])].some((subset) => {
      const isMember = ({ metadata }: Endpoint): boolean => isInSubset(metadata, subset);
      const isNeeded = this.draining().some(isMember) && refused.some(isMember);
      return isNeeded && !this.find((one) => replacesDraining(one) && isMember(one));
    });
  }
}

function replacesDraining(endpoint: Endpoint): boolean {
  return endpointRank(endpoint) < DRAINING_RANK;
}

interface Effects {
  changed: boolean;
  changes?: EndpointChange[];
  urgent: boolean;
  readonly rejected: RejectedEndpoint[];
  readonly draining: Endpoint[];
  readonly evicted: InstanceId[];
}

function newEffects(): Effects {
  return { changed: false, urgent: false, rejected: [], draining: [], evicted: [] };
}

function highestRevision(
  content: Endpoint | undefined,
  offered: Endpoint,
  former: Slot | undefined,
): number {
  const id = content?.registrationId;
  return Math.max(
    offered.registrationId === id ? offered.operatorRevision : 0,
    former !== undefined && former.content?.registrationId === id ? former.seenRevision : 0,
  );
}

function noteDraining(content: Endpoint | undefined, { draining }: Effects): void {
  if (content?.state === "draining") draining.push(content);
}

/**
 * Merges a received endpoint with the stored endpoint of the same process. Returns the stored object if nothing
 * changed. Keeps the highest operator revision, because a server that lost its disk counts from 0 again. An endpoint's
 * hash does not cover the operator revision.
 */
function newestOf(former: Endpoint | undefined, endpoint: Endpoint): Endpoint {
  if (former?.registrationId !== endpoint.registrationId) return endpoint;
  const { operatorRevision, hash } = former;
  if (operatorRevision < endpoint.operatorRevision) {
    const { contentVersion } = former;
    const isOlder =
      hash === endpoint.hash && isOlderContent(endpoint.contentVersion, contentVersion);
    return isOlder ? { ...endpoint, contentVersion } : endpoint;
  }
  if (hash === endpoint.hash && !isOlderContent(former.contentVersion, endpoint.contentVersion))
    return former;
  return operatorRevision === endpoint.operatorRevision
    ? endpoint
    : { ...endpoint, operatorRevision };
}

interface Collecting {
  readonly version: number;
  nextChunk: number;
  readonly upserts: Endpoint[];
  readonly removals: EndpointRemoval[];
}

class SnapshotChunks {
  #collecting: Collecting | undefined;

  forget(): void {
    this.#collecting = undefined;
  }

  /** @returns `undefined` when an earlier chunk is missing, or the limit is exceeded */
  add(update: EndpointsUpdate): Collecting | undefined {
    if (update.chunk === 0) {
      this.#collecting = { version: update.version, nextChunk: 0, upserts: [], removals: [] };
    }
    const collecting = this.#collecting;
    if (collecting?.version !== update.version || collecting.nextChunk !== update.chunk) {
      return undefined;
    }
    if (collecting.upserts.length + update.upserts.length > MAX_ENDPOINTS) {
      this.#collecting = undefined;
      return undefined;
    }
    collecting.nextChunk++;
    for (const upsert of update.upserts) collecting.upserts.push(upsert);
    for (const removal of update.removals) collecting.removals.push(removal);
    return collecting;
  }
}
