import { isDeepStrictEqual } from "node:util";
import type { Endpoint } from "../../shared/core/endpoint.ts";
import { type InstanceId, type ServiceKey, serviceKey } from "../../shared/core/names.ts";
import type { OriginPosition } from "../../shared/core/version-vector.ts";
import type { SavedAgentSnapshot, SavedService } from "../last-known-good.ts";
import { decodeService, ENDPOINTS_PER_SLICE, partsOf, writeService } from "./saved-service.ts";

/** An entry of an endpoint file's journal. The last entry of a save has its time and its positions. */
interface Entry {
  readonly services: readonly ServiceChange[];
  readonly dropped?: readonly ServiceKey[];
  readonly savedAtWallMs?: number;
  readonly positions?: readonly OriginPosition[];
}

interface ServiceChange {
  /** A `weir.v1.ResolveResponse` in base64, with the resume token and only the new or changed endpoints. */
  readonly message: string;
  /** Whether the message replaces the service's defaults and resources. */
  readonly hasRecord: boolean;
  readonly removed: readonly InstanceId[];
}

/** Returns the journal entries that turn one snapshot into the next. Each entry takes a few milliseconds to encode. */
export function* changesBetween(
  former: SavedAgentSnapshot,
  { services: current, positions, savedAtWallMs }: SavedAgentSnapshot,
): Generator<Entry> {
  const { changed, gone } = pairUp(former.services, current, keyOf, isUnchanged);
  let services: ServiceChange[] = [];
  let count = 0;
  for (const [before, service] of changed) {
    for (const { change, endpointCount } of changesOf(before, service)) {
      services.push(change);
      count += endpointCount + 1;
      if (count < ENDPOINTS_PER_SLICE) continue;
      yield { services };
      [services, count] = [[], 0];
    }
  }
  yield { services, dropped: gone, savedAtWallMs, positions };
}

function* changesOf(
  before: SavedService | undefined,
  service: SavedService,
): Generator<{ change: ServiceChange; endpointCount: number }> {
  const { changed, gone } = pairUp(before?.endpoints ?? [], service.endpoints, idOf, Object.is);
  const endpoints = changed.map(([, endpoint]) => endpoint);
  const { namespace, service: name, resume } = service;
  let hasRecord = before === undefined || !hasSameRecord(before, service);
  let removed = gone;
  const record = hasRecord ? service : { namespace, service: name, resume };
  for (const part of partsOf({ ...record, endpoints })) {
    const message = writeService(part).finish().toBase64();
    yield { change: { message, hasRecord, removed }, endpointCount: part.endpoints.length };
    [hasRecord, removed] = [false, []];
  }
}

/**
 * Finds the new or changed items with their predecessors, and the keys that are gone. Both lists usually have the same
 * order, so only the items between the first and the last difference are indexed.
 */
function pairUp<Item, Key>(
  former: readonly Item[],
  current: readonly Item[],
  keyOfItem: (item: Item) => Key,
  isSame: (before: Item, item: Item) => boolean,
): { changed: [before: Item | undefined, item: Item][]; gone: Key[] } {
  const shared = Math.min(former.length, current.length);
  const isSameAt = (at: number): boolean => isSame(former.at(at) as Item, current.at(at) as Item);
  let [start, end] = [0, 0];
  while (start < shared && isSameAt(start)) start++;
  while (start + end < shared && isSameAt(-1 - end)) end++;
  const rest = new Map(
    former.slice(start, former.length - end).map((one) => [keyOfItem(one), one]),
  );
  const changed: [Item | undefined, Item][] = [];
  for (const item of current.slice(start, current.length - end)) {
    const key = keyOfItem(item);
    const before = rest.get(key);
    rest.delete(key);
    if (before === undefined || !isSame(before, item)) changed.push([before, item]);
  }
  return { changed, gone: [...rest.keys()] };
}

function isUnchanged(before: SavedService, service: SavedService): boolean {
  const [was, is] = [before.resume, service.resume];
  return (
    before.endpoints === service.endpoints &&
    before.service === service.service &&
    before.namespace === service.namespace &&
    was.epoch === is.epoch &&
    was.version === is.version &&
    isEqual(was.digest, is.digest) &&
    hasSameRecord(before, service)
  );
}

function hasSameRecord(before: SavedService, service: SavedService): boolean {
  return (
    isEqual(before.defaults, service.defaults) &&
    isEqual(before.resources, service.resources) &&
    isEqual(before.resourcesPosition, service.resourcesPosition)
  );
}

function isEqual(one: unknown, other: unknown): boolean {
  return one === other || isDeepStrictEqual(one, other);
}

/** Replays the entries of `changesBetween`. @throws Error for a malformed entry */
export function withChanges(
  snapshot: SavedAgentSnapshot,
  entries: readonly unknown[],
): SavedAgentSnapshot {
  let { positions, savedAtWallMs } = snapshot;
  const services = new Map(snapshot.services.map((one) => [keyOf(one), one]));
  /** The current endpoints of the services that have changed. */
  const endpointsOf = new Map<ServiceKey, Map<InstanceId, Endpoint>>();
  const apply = ({ message, hasRecord, removed }: ServiceChange): void => {
    const part = decodeService(Buffer.from(message, "base64"));
    const key = keyOf(part);
    const before = services.get(key);
    const endpoints = endpointsOf.getOrInsertComputed(
      key,
      () => new Map(before?.endpoints.map((one) => [one.id, one])),
    );
    for (const id of removed) endpoints.delete(id);
    for (const endpoint of part.endpoints) endpoints.set(endpoint.id, endpoint);
    services.set(key, hasRecord || !before ? part : { ...before, resume: part.resume });
  };
  for (const entry of entries as readonly Entry[]) {
    for (const change of entry.services) apply(change);
    for (const key of entry.dropped ?? []) {
      services.delete(key);
      endpointsOf.delete(key);
    }
    positions = entry.positions ?? positions;
    savedAtWallMs = entry.savedAtWallMs ?? savedAtWallMs;
  }
  const current = Array.from(services, ([key, service]) => {
    const endpoints = endpointsOf.get(key);
    return endpoints === undefined ? service : { ...service, endpoints: [...endpoints.values()] };
  });
  return { services: current, positions, savedAtWallMs };
}

function keyOf({ namespace, service }: SavedService): ServiceKey {
  return serviceKey(namespace, service);
}

function idOf({ id }: Endpoint): InstanceId {
  return id;
}
