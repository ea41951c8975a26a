import { Graph, layout } from "@dagrejs/dagre";
import { type ConnectionLoad, sumConnectionLoads } from "./connections.ts";
import {
  type ServiceOverview,
  serviceKey,
  shortServiceName,
  type TrafficStatsJson,
} from "./mesh.ts";

/** The size of a service's box, in pixels. */
export const NODE_SIZE = { width: 176, height: 40 };

/** The space for an edge's text and lock icon. Every edge reserves it, so the layout is stable when calls fail. */
export const EDGE_LABEL_SIZE = { width: 80, height: 14 };

const SPACE = { nodesep: 12, edgesep: 2, ranksep: 40, marginx: 8, marginy: 12 };

/** The node key for callers without a service name, whose agent serves no service or several services. */
export const OTHER_CLIENTS = "";

export type CallEdge = Pick<TrafficStatsJson, "perSecond" | "failedShare" | "p99Ms"> & {
  readonly from: string;
  readonly to: string;
  readonly isEncrypted?: boolean;
  readonly connections?: ConnectionLoad | undefined;
};

export type Point = { readonly x: number; readonly y: number };
export type CallGraph = { readonly keys: readonly string[]; readonly edges: readonly CallEdge[] };

export interface GraphLayout {
  readonly width: number;
  readonly height: number;
  /** The centre of each node, by its key. */
  readonly nodes: ReadonlyMap<string, Point>;
  /** The points of each edge's line, by `edgeKey`. */
  readonly lines: ReadonlyMap<string, readonly Point[]>;
  /** The centre of each edge's label, by `edgeKey`. */
  readonly labels: ReadonlyMap<string, Point>;
}

export function edgeKey({ from, to }: Pick<CallEdge, "from" | "to">): string {
  return `${from} ${to}`;
}

export function nodeName(key: string): string {
  if (key === OTHER_CLIENTS) return "Other clients";
  return isGroup(key) ? key : shortServiceName(key);
}

/** Whether a key represents all services of a namespace, as `shop/*` does. */
export function isGroup(key: string): boolean {
  return key.endsWith("/*");
}

export function namespaceOf(key: string): string {
  return key.slice(0, Math.max(0, key.indexOf("/")));
}

/** Above this number of services, the map is grouped by namespace so that it fits on a screen. */
const MAX_UNGROUPED = 40;

export function needsNamespaceGroups({ keys }: CallGraph): boolean {
  return keys.length > MAX_UNGROUPED && namespacesOf(keys).length > 1;
}

export function namespacesOf(keys: readonly string[]): string[] {
  return [...new Set(keys.map(namespaceOf))].filter((name) => name !== "");
}

/**
 * Merges each namespace into one node. Merged edges have the sum of the rates and the highest p99.
 * @param open if not empty, this namespace stays expanded, and only calls to or from it are kept
 */
export function groupByNamespace({ edges }: CallGraph, open: string): CallGraph {
  const boxOf = (key: string) =>
    key === OTHER_CLIENTS || namespaceOf(key) === open ? key : `${namespaceOf(key)}/*`;
  const merged = new Map<string, CallEdge>();
  for (const call of edges) {
    if (open !== "" && ![call.from, call.to].map(namespaceOf).includes(open)) continue;
    const edge = { ...call, from: boxOf(call.from), to: boxOf(call.to) };
    const former = merged.get(edgeKey(edge));
    merged.set(edgeKey(edge), former === undefined ? edge : sumOf(former, edge));
  }
  const keys = new Set([...merged.values()].flatMap(({ from, to }) => [from, to]));
  return { keys: [...keys].sort(), edges: [...merged.values()] };
}

function sumOf(a: CallEdge, b: CallEdge): CallEdge {
  const perSecond = a.perSecond + b.perSecond;
  const failed = a.perSecond * a.failedShare + b.perSecond * b.failedShare;
  const p99Ms = Math.max(a.p99Ms ?? 0, b.p99Ms ?? 0) || null;
  const isEncrypted = a.isEncrypted === true && b.isEncrypted === true;
  const failedShare = perSecond === 0 ? 0 : failed / perSecond;
  const connections = sumConnectionLoads(a.connections, b.connections);
  return { ...a, perSecond, failedShare, p99Ms, isEncrypted, connections };
}

/**
 * Builds the graph of the services that make or receive calls.
 * @param focus if not empty, the graph has only the service with this key, its callers and its callees
 */
export function callGraph(services: readonly ServiceOverview[], focus: string): CallGraph {
  // The calls to a Route without instances are also counted at its backends.
  const all = services
    .filter(({ isRouted }) => !isRouted)
    .flatMap((service) =>
      service.callers.map(({ source, ...stats }) => ({
        from: source,
        to: serviceKey(service),
        ...stats,
      })),
    );
  const edges = focus === "" ? all : all.filter(({ from, to }) => from === focus || to === focus);
  const keys = new Set(focus === "" ? [] : [focus]);
  for (const { from, to } of edges) keys.add(from).add(to);
  return { keys: [...keys].sort(), edges };
}

/** Places callers to the left of their callees. */
export function layOutGraph({ keys, edges }: CallGraph): GraphLayout {
  const graph = new Graph();
  // For 200 services, this ranker takes a third of the time of dagre's default, with a similar result.
  const ranker = "tight-tree";
  graph.setGraph({ rankdir: "LR", ranker, ...SPACE });
  for (const key of keys) graph.setNode(idOf(key), { ...NODE_SIZE });
  const drawn = edges.filter(({ from, to }) => from !== to);
  for (const { from, to } of drawn)
    graph.setEdge(idOf(from), idOf(to), { ...EDGE_LABEL_SIZE, labelpos: "c" });
  layout(graph);
  const routeOf = ({ from, to }: CallEdge): Point & { points: Point[] } =>
    graph.edge(idOf(from), idOf(to));
  const { width = 0, height = 0 }: { width?: number; height?: number } = graph.graph();
  return {
    width,
    height,
    nodes: new Map(keys.map((key) => [key, graph.node(idOf(key))])),
    lines: new Map(
      drawn.map((edge) => [
        edgeKey(edge),
        lineBetween(graph.node(idOf(edge.from)), routeOf(edge), graph.node(idOf(edge.to))),
      ]),
    ),
    labels: new Map(drawn.map((edge) => [edgeKey(edge), routeOf(edge)])),
  };
}

/** Prefixes the key, because dagre puts all neighbours of an empty id (`OTHER_CLIENTS`) at one position. */
function idOf(key: string): string {
  return `#${key}`;
}

/** How far from a node's centre a line from right to left ends, so that its arrowhead is on no other line. */
const BACKWARD_OFFSET = 12;

/**
 * Returns the points of a line between the facing sides of two nodes. A call that closes a cycle runs from right to
 * left. Dagre routes the line around other nodes. Only the label's position and every second point of that route are kept.
 */
function lineBetween(
  from: Point,
  label: Point & { readonly points: readonly Point[] },
  to: Point,
): Point[] {
  const half = NODE_SIZE.width / 2;
  const ahead = Math.sign(to.x - from.x) * half;
  const level = label.points.slice(1, -1).flatMap(({ x, y }, i) => {
    // The line is horizontal next to a node, so that it does not pass behind the node.
    if (i % 2 === 1)
      return [
        { x: x - ahead, y },
        { x: x + ahead, y },
      ];
    return x === label.x ? [{ x, y }] : [];
  });
  const end = ({ x, y }: Point, side: number): Point => ({
    x: x + side,
    y: ahead > 0 ? y : y + (label.y < y ? -BACKWARD_OFFSET : BACKWARD_OFFSET),
  });
  return [end(from, ahead), ...level, end(to, -ahead)];
}
