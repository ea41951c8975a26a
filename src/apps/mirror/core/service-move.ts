import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { instanceViolations } from "../../../shared/core/validate-instance.ts";
import {
  foreignEntries,
  foreignEntryToInstance,
  instanceAddressKey,
  isMirrorEntry,
  isMirrored,
  type MirroredService,
  nativeInstanceAddresses,
  type StoredEntries,
  storedInstanceOf,
} from "./mirrored-service.ts";
import { addressOf } from "./stored-instance.ts";

export interface ServiceMigrationProgress {
  readonly service: string;
  /** The service's name in the source registry. */
  readonly path: string;
  /** The number of instances that register only with the source registry. */
  readonly there: number;
  /** The number of instances that register with Weir. */
  readonly here: number;
}

export interface ServiceMigrationPlan extends ServiceMigrationProgress {
  /** The service's health check types in the source registry, such as `http` or `ttl`. */
  readonly checks: readonly string[];
  /** Human-readable notes on what will not be migrated, or will change. */
  readonly notes: readonly string[];
}

type WeirInstances = readonly Pick<Endpoint, "address" | "ports" | "metadata">[];

/** Consul check types that Weir's Consul API does not support. */
const OTHER_CHECKS = ["alias", "docker", "h2ping", "os_service", "script", "udp"];

const MAX_NAMES = 10;

/** @param known Weir's instances of the service */
export function serviceMigrationProgress(
  mirrored: MirroredService,
  known: WeirInstances,
  entries: StoredEntries,
) {
  const { service, path } = mirrored;
  const own = nativeInstanceAddresses(mirrored, known);
  const left = foreignEntries(mirrored, entries).filter(
    (entry) => !own.has(instanceAddressKey(entry)),
  );
  const natives = known.filter((one) => !isMirrored(mirrored, one));
  const here = new Set(natives.map((one) => instanceAddressKey(storedInstanceOf(mirrored, one))))
    .size;
  return { service, path, there: left.length, here } satisfies ServiceMigrationProgress;
}

/** @param known Weir's instances of the service */
export function planServiceMigration(
  mirrored: MirroredService,
  known: WeirInstances,
  entries: StoredEntries,
) {
  const foreign = foreignEntries(mirrored, entries);
  const others = [...entries.keys()].filter((name) => !isMirrorEntry(name));
  const unread = others.length - foreign.length;
  const down = foreign.filter(({ isDown }) => isDown).length;
  const checks = [...new Set(foreign.flatMap((entry) => entry.checks ?? []))].sort();
  const refused = checks.filter((type) => OTHER_CHECKS.includes(type));
  const violations = foreign.flatMap((entry) => {
    const isIp = (text: string) => addressOf(text).kind === "ip";
    const found = instanceViolations(foreignEntryToInstance(mirrored, entry), "", isIp) ?? [];
    return found.map(({ description }) => `${entry.name} stays behind: ${description}`);
  });
  const notes = [
    ...(unread > 0 ? [`${unread} without a port, or a proxy: stays behind`] : []),
    ...violations,
    ...(down > 0 ? [`${down} fails its checks there: gets no requests`] : []),
    ...(refused.length > 0 ? [`needs another check than ${refused.join(", ")} in Weir`] : []),
  ];
  return {
    ...serviceMigrationProgress(mirrored, known, entries),
    checks,
    notes,
  } satisfies ServiceMigrationPlan;
}

/** @param registry the source registry's display name, such as `Consul` */
export function formatMigrationProgress(
  registry: string,
  moves: readonly ServiceMigrationProgress[],
): string {
  const left = moves.filter(({ there }) => there > 0).sort((a, b) => b.there - a.there);
  const there = left.reduce((sum, move) => sum + move.there, 0);
  const all = moves.reduce((sum, { here }) => sum + here, there);
  if (there === 0) return `all instances (${all}) register with Weir, none only with ${registry}`;
  const names = left.slice(0, MAX_NAMES).map((move) => `${move.path} (${move.there})`);
  const more = left.length > MAX_NAMES ? ` and ${left.length - MAX_NAMES} more services` : "";
  const sum = `${there} of ${all} instances still register with ${registry}`;
  return `${sum}: ${names.join(", ")}${more}`;
}
