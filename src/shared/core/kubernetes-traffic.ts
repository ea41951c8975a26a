/**
 * How a Kubernetes Service directs the calls to one of its pods. It is stored in the instance's metadata, which
 * replicas of every release preserve and older agents ignore.
 */
import type { Metadata } from "./instance.ts";

/** Holds the fields of `PodTraffic` other than `ports`, like `affinity=10800 only=node-1`. */
const TRAFFIC_KEY = "kubernetes.traffic";

/** Maps the ports of a Service that has several to the pod's ports, like `80=8080 9090=9090`. */
const PORTS_KEY = "kubernetes.ports";

export interface PodTraffic {
  /** A caller stays at one pod until it has made no call for this many seconds. */
  readonly affinitySeconds?: number | undefined;
  /** The only node whose pods may call this pod. */
  readonly onlyNode?: string | undefined;
  /** Whether the Service may also have pods without an agent, which only Kubernetes can reach. */
  readonly isMixed?: boolean | undefined;
  /** The zones whose pods prefer a ready pod without an agent. */
  readonly plainZones?: readonly string[] | undefined;
  /** The nodes whose pods prefer this pod. */
  readonly forNodes?: readonly string[] | undefined;
  /** The zones whose pods prefer this pod. */
  readonly forZones?: readonly string[] | undefined;
  /** Whether the Service's name leads to every port of the pod. */
  readonly isHeadless?: boolean | undefined;
  /** The pod's port for each TCP port of the Service. */
  readonly ports?: ReadonlyMap<number, number> | undefined;
}

/** Where a calling pod runs. The node and the zone are `""` while they are unknown. */
export interface PodPlace {
  readonly ip: string;
  readonly node: string;
  readonly zone: string;
}

export function trafficLabels(traffic: PodTraffic): Map<string, string> {
  const {
    affinitySeconds,
    onlyNode,
    isMixed,
    plainZones,
    forNodes,
    forZones,
    ports = [],
  } = traffic;
  const words = {
    affinity: affinitySeconds,
    only: onlyNode,
    mixed: isMixed,
    plain: plainZones?.join(),
    headless: traffic.isHeadless,
    nodes: forNodes?.join(),
    zones: forZones?.join(),
  };
  const labels: [string, string][] = [
    [TRAFFIC_KEY, toWords(Object.entries(words))],
    [PORTS_KEY, toWords([...ports])],
  ];
  return new Map(labels.filter(([, value]) => value !== ""));
}

const NO_TRAFFIC: PodTraffic = {};

const parsed = new WeakMap<Metadata, PodTraffic>();

export function trafficOf({ metadata }: { readonly metadata: Metadata }): PodTraffic {
  if (!metadata.has(TRAFFIC_KEY) && !metadata.has(PORTS_KEY)) return NO_TRAFFIC;
  return parsed.getOrInsertComputed(metadata, parse);
}

function parse(metadata: Metadata): PodTraffic {
  const words = new Map(fromWords(metadata.get(TRAFFIC_KEY)));
  const ports = fromWords(metadata.get(PORTS_KEY));
  return {
    affinitySeconds: Number(words.get("affinity")) || undefined,
    onlyNode: words.get("only"),
    isMixed: words.has("mixed"),
    plainZones: words.get("plain")?.split(","),
    isHeadless: words.has("headless"),
    forNodes: words.get("nodes")?.split(","),
    forZones: words.get("zones")?.split(","),
    ports: new Map(ports.map(([port, target]) => [Number(port), Number(target)])),
  };
}

function toWords(pairs: readonly (readonly [unknown, unknown])[]): string {
  return pairs.flatMap(([key, value]) => (value ? `${key}=${value}` : [])).join(" ");
}

function fromWords(text = ""): [string, string][] {
  return Array.from(text.matchAll(/([^\s=]+)=(\S+)/g), ([, key = "", value = ""]) => [key, value]);
}
