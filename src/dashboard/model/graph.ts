import { Graph, layout } from "@dagrejs/dagre";
import { type Load, sumOfLoads } from "./connections.ts";
import { keyOf, type Service, type Stats, shortName } from "./mesh.ts";

/** Size of a service on the map, in pixels. */
export const NODE = { width: 176, height: 40 };

/** Room for the figure and the lock of a call. Each has it, so that nothing moves when a call begins to fail. */
export const LABEL = { width: 80, height: 14 };

const SPACE = { nodesep: 12, edgesep: 2, ranksep: 40, marginx: 8, marginy: 12 };

/** Stands for clients that are no service of this mesh: their agents serve none, or several. */
export const OTHERS = "";

/** Calls of one service to another. */
export type Edge = Pick<Stats, "perSecond" | "failedShare" | "p99Ms"> & {
  readonly from: string;
  readonly to: string;
  readonly isEncrypted?: boolean;
  readonly connections?: Load | undefined;
};

export type Point = { readonly x: number; readonly y: number };
export type CallGraph = { readonly keys: readonly string[]; readonly edges: readonly Edge[] };

export interface Placed {
  readonly width: number;
  readonly height: number;
  /** their centres */
  readonly nodes: ReadonlyMap<string, Point>;
  /** by `edgeKey` */
  readonly lines: ReadonlyMap<string, readonly Point[]>;
  /** their centres, by `edgeKey` */
  readonly labels: ReadonlyMap<string, Point>;
}

export function edgeKey({ from, to }: Pick<Edge, "from" | "to">): string {
  return `${from} ${to}`;
}

/** A service as people read it. */
export function nameOf(key: string): string {
  if (key === OTHERS) return "Other clients";
  return isGroup(key) ? key : shortName(key);
}

/** `shop/*` stands for all services of a namespace. */
export function isGroup(key: string): boolean {
  return key.endsWith("/*");
}

export function namespaceOf(key: string): string {
  return key.slice(0, Math.max(0, key.indexOf("/")));
}

/** More services than these do not fit on a screen. */
const MAX_UNGROUPED = 40;

/** Whether a map is easier to read by namespace. */
export function needsGroups({ keys }: CallGraph): boolean {
  return keys.length > MAX_UNGROUPED && namespacesOf(keys).length > 1;
}

export function namespacesOf(keys: readonly string[]): string[] {
  return [...new Set(keys.map(namespaceOf))].filter((name) => name !== "");
}

/**
 * One box for each namespace. Calls between two boxes are added up; their p99 is the worst one.
 * @param open a namespace whose services stay, and only its calls; or `""`
 */
export function byNamespace({ edges }: CallGraph, open: string): CallGraph {
  const boxOf = (key: string) =>
    key === OTHERS || namespaceOf(key) === open ? key : `${namespaceOf(key)}/*`;
  const merged = new Map<string, Edge>();
  for (const call of edges) {
    if (open !== "" && ![call.from, call.to].map(namespaceOf).includes(open)) continue;
    const edge = { ...call, from: boxOf(call.from), to: boxOf(call.to) };
    const former = merged.get(edgeKey(edge));
    merged.set(edgeKey(edge), former === undefined ? edge : sumOf(former, edge));
  }
  const keys = new Set([...merged.values()].flatMap(({ from, to }) => [from, to]));
  return { keys: [...keys].sort(), edges: [...merged.values()] };
}

function sumOf(a: Edge, b: Edge): Edge {
  const perSecond = a.perSecond + b.perSecond;
  const failed = a.perSecond * a.failedShare + b.perSecond * b.failedShare;
  const p99Ms = Math.max(a.p99Ms ?? 0, b.p99Ms ?? 0) || null;
  const isEncrypted = a.isEncrypted === true && b.isEncrypted === true;
  const failedShare = perSecond === 0 ? 0 : failed / perSecond;
  const connections = sumOfLoads(a.connections, b.connections);
  return { ...a, perSecond, failedShare, p99Ms, isEncrypted, connections };
}

/**
 * The services that call or are called. With a focus only that one, its callers and what it calls.
 * @param focus a service's key, or `""`
 */
export function callGraph(services: readonly Service[], focus: string): CallGraph {
  const all = services.flatMap((service) =>
    service.callers.map(({ source, ...stats }) => ({
      from: source,
      to: keyOf(service),
      ...stats,
    })),
  );
  const edges = focus === "" ? all : all.filter(({ from, to }) => from === focus || to === focus);
  const keys = new Set(focus === "" ? [] : [focus]);
  for (const { from, to } of edges) keys.add(from).add(to);
  return { keys: [...keys].sort(), edges };
}

/** Callers to the left of what they call. */
export function placed({ keys, edges }: CallGraph): Placed {
  const graph = new Graph();
  // Of its ways to rank, this one takes a third of the time for 200 services, and looks the same.
  const ranker = "tight-tree";
  graph.setGraph({ rankdir: "LR", ranker, ...SPACE });
  for (const key of keys) graph.setNode(idOf(key), { ...NODE });
  const drawn = edges.filter(({ from, to }) => from !== to);
  for (const { from, to } of drawn)
    graph.setEdge(idOf(from), idOf(to), { ...LABEL, labelpos: "c" });
  layout(graph);
  const routeOf = ({ from, to }: Edge): Point & { points: Point[] } =>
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

/** The layout puts all neighbours of an empty id, such as `OTHERS`, in one place. */
function idOf(key: string): string {
  return `#${key}`;
}

/**
 * From the right side of a service to the left side of another one. Of the layout's own points only those count that
 * lead past the services between them, which is each second one, and the place of the label.
 */
function lineBetween(
  from: Point,
  label: Point & { readonly points: readonly Point[] },
  to: Point,
): Point[] {
  const half = NODE.width / 2;
  const ahead = Math.sign(to.x - from.x) * half;
  const level = label.points.slice(1, -1).flatMap(({ x, y }, i) => {
    // Level beside a service, so that the line does not run behind it.
    if (i % 2 === 1)
      return [
        { x: x - ahead, y },
        { x: x + ahead, y },
      ];
    return x === label.x ? [{ x, y }] : [];
  });
  return [{ x: from.x + half, y: from.y }, ...level, { x: to.x - half, y: to.y }];
}
