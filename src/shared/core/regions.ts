/** The names and records that connect a region's control plane with its agents. */
import type { Endpoint } from "./endpoint.ts";
import type { Metadata, Port } from "./instance.ts";
import { speaksMeshTls } from "./mesh-tls.ts";
import {
  DEFAULT_NAMESPACE,
  isName,
  type ServiceKey,
  serviceKey,
  splitServiceKey,
} from "./names.ts";
import type { DeliveredResource } from "./resource.ts";

export const MAX_REGIONS = 16;

/** Leaves 41 characters of a DNS label for the name of an imported service. */
export const MAX_REGION_NAME_LENGTH = 20;

/** Only a data plane with a mesh identity announces this capability, and only such clients receive imports. */
export const REGIONS_CAPABILITY = "regions";

/** Marks an instance whose agent or library admits and drains callers from other regions. */
export const REGIONS_MARK = { key: "weir-regions", value: "1" } as const;

/** The TLS server name of connections between control planes. Such a connection serves only `RegionLinkService`. */
export const REGION_LINK_NAME = "region-link.weir";

const SEPARATOR = "--";

export function isRegionName(text: string): boolean {
  return isName(text) && text.length <= MAX_REGION_NAME_LENGTH && !text.includes(SEPARATOR);
}

export function acceptsForeignCallers(instance: { readonly metadata: Metadata }): boolean {
  return speaksMeshTls(instance) && instance.metadata.get(REGIONS_MARK.key) === REGIONS_MARK.value;
}

/** Returns the local name of another region's service; `undefined` if that name would be too long. */
export function importKey(key: ServiceKey, region: string): ServiceKey | undefined {
  const { namespace, service } = splitServiceKey(key);
  const name = `${service}${SEPARATOR}${region}`;
  return isName(name) ? serviceKey(namespace, name) : undefined;
}

/** Reverses `importKey`. A local service may have such a name too, so only an `Import` record identifies an import. */
export function splitImportKey(
  key: ServiceKey,
): { readonly service: ServiceKey; readonly region: string } | undefined {
  const at = key.lastIndexOf(SEPARATOR);
  if (at <= key.indexOf("/")) return undefined;
  return { service: key.slice(0, at) as ServiceKey, region: key.slice(at + SEPARATOR.length) };
}

/** Whether the text selects services: `orders` (in the default namespace), `shop/cart`, `shop/*` or `*`. */
export function isServicePattern(text: string): boolean {
  const [first = "", second = first, ...rest] = text.split("/");
  return text === "*" || (isName(first) && rest.length === 0 && (second === "*" || isName(second)));
}

/** Returns the one service that a pattern names; `undefined` for a wildcard. */
export function serviceOfPattern(pattern: string): ServiceKey | undefined {
  if (pattern.endsWith("*")) return undefined;
  return pattern.includes("/") ? (pattern as ServiceKey) : serviceKey(DEFAULT_NAMESPACE, pattern);
}

export function matchesService(patterns: readonly string[], key: ServiceKey): boolean {
  return patterns.some((pattern) =>
    pattern.endsWith("*")
      ? key.startsWith(pattern.slice(0, -1))
      : serviceOfPattern(pattern) === key,
  );
}

export interface FailoverTarget {
  /** The import's local name. Agents use the service only while it has an `Import` record. */
  readonly service: ServiceKey;
  /** Set if only a wildcard selects the service, because two databases with one name rarely hold the same data. */
  readonly skipsTcp?: boolean;
}

/** Selects the targets that can replace an instance in a drain, which requires failover for all of its ports. */
export function targetsReplacing<Target extends Pick<FailoverTarget, "skipsTcp">>(
  instance: Endpoint | undefined,
  targets: readonly Target[],
): Target[] {
  const isTcp = instance?.ports.some(({ protocol }) => protocol === "tcp");
  return targets.filter(({ skipsTcp }) => !(skipsTcp && isTcp));
}

/** The access rules that an exported service enforces. */
export type ExportedAccess = readonly Partial<
  Readonly<Record<"callers" | "methods" | "paths", readonly string[] | undefined>>
>[];

/** The resources that replicas derive from `Region` resources and add to service records, by kind. */
export interface RegionRecords {
  /** For an exported service: the regions that may call it, with the patterns of their allowed services. */
  readonly Export: {
    readonly regions: readonly { readonly name: string; readonly callers: readonly string[] }[];
    /** Only in the record that an importing region receives. */
    readonly access?: ExportedAccess | undefined;
  };
  /** For an imported service: its origin, and the patterns of the local services that may call it. */
  readonly Import: {
    readonly region: string;
    readonly service: ServiceKey;
    readonly callers: readonly string[];
    readonly access?: ExportedAccess | undefined;
  };
  /** For a service that may fail over: its targets, in order of preference. */
  readonly Failover: {
    readonly targets: readonly FailoverTarget[];
    /** The ports of the last local instance that has left, if this replica has seen it. */
    readonly ports?: readonly Port[] | undefined;
  };
}

/** Parses a record of the local control plane. The result is not cached, so call it when the resources change. */
export function readRegionRecord<Kind extends keyof RegionRecords>(
  resources: readonly DeliveredResource[] | undefined,
  kind: Kind,
): RegionRecords[Kind] | undefined {
  const spec = resources?.find((one) => one.kind === kind)?.spec;
  return spec === undefined ? undefined : (JSON.parse(spec) as RegionRecords[Kind]);
}
