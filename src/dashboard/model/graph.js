import { Graph, layout } from "@dagrejs/dagre";
import { sumOfLoads } from "./connections.js";
import { keyOf, shortName } from "./mesh.js";

/** Size of a service on the map, in pixels. */
export const NODE = { width: 176, height: 40 };

/** Room for the figure and the lock of a call. Each has it, so that nothing moves when a call begins to fail. */
export const LABEL = { width: 80, height: 14 };

const SPACE = { nodesep: 12, edgesep: 2, ranksep: 40, marginx: 8, marginy: 12 };

/** Stands for clients that are no service of this mesh: their agents serve none, or several. */
export const OTHERS = "";

/**
 * Calls of one service to another.
 * @typedef {Pick<import("./mesh.js").Stats, "perSecond" | "failedShare" | "p99Ms"> & { readonly from: string, readonly to: string, readonly isEncrypted?: boolean, readonly connections?: import("./connections.js").Load | undefined }} Edge
 *
 * @typedef {{ readonly keys: readonly string[], readonly edges: readonly Edge[] }} CallGraph
 *
 * @typedef {object} Placed
 * @property {number} width
 * @property {number} height
 * @property {ReadonlyMap<string, { readonly x: number, readonly y: number }>} nodes their centres
 * @property {ReadonlyMap<string, readonly { readonly x: number, readonly y: number }[]>} lines by `edgeKey`
 * @property {ReadonlyMap<string, { readonly x: number, readonly y: number }>} labels their centres, by `edgeKey`
 */

/** @param {Pick<Edge, "from" | "to">} edge */
export function edgeKey({ from, to }) {
  return `${from} ${to}`;
}

/** A service as people read it. @param {string} key */
export function nameOf(key) {
  if (key === OTHERS) return "Other clients";
  return isGroup(key) ? key : shortName(key);
}

/** `shop/*` stands for all services of a namespace. @param {string} key */
export function isGroup(key) {
  return key.endsWith("/*");
}

/** @param {string} key */
export function namespaceOf(key) {
  return key.slice(0, Math.max(0, key.indexOf("/")));
}

/** More services than these do not fit on a screen. */
const MAX_UNGROUPED = 40;

/** Whether a map is easier to read by namespace. @param {CallGraph} graph */
export function needsGroups({ keys }) {
  return keys.length > MAX_UNGROUPED && namespacesOf(keys).length > 1;
}

/** @param {readonly string[]} keys */
export function namespacesOf(keys) {
  return [...new Set(keys.map(namespaceOf))].filter((name) => name !== "");
}

/**
 * One box for each namespace. Calls between two boxes are added up; their p99 is the worst one.
 * @param {CallGraph} graph
 * @param {string} open a namespace whose services stay, and only its calls; or `""`
 * @returns {CallGraph}
 */
export function byNamespace({ edges }, open) {
  /** @param {string} key */
  const boxOf = (key) =>
    key === OTHERS || namespaceOf(key) === open ? key : `${namespaceOf(key)}/*`;
  /** @type {Map<string, Edge>} */
  const merged = new Map();
  for (const call of edges) {
    if (open !== "" && ![call.from, call.to].map(namespaceOf).includes(open)) continue;
    const edge = { ...call, from: boxOf(call.from), to: boxOf(call.to) };
    const former = merged.get(edgeKey(edge));
    merged.set(edgeKey(edge), former === undefined ? edge : sumOf(former, edge));
  }
  const keys = new Set([...merged.values()].flatMap(({ from, to }) => [from, to]));
  return { keys: [...keys].sort(), edges: [...merged.values()] };
}

/** @param {Edge} a @param {Edge} b @returns {Edge} */
function sumOf(a, b) {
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
 * @param {readonly import("./mesh.js").Service[]} services
 * @param {string} focus a service's key, or `""`
 * @returns {CallGraph}
 */
export function callGraph(services, focus) {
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

/** Callers to the left of what they call. @param {CallGraph} graph @returns {Placed} */
export function placed({ keys, edges }) {
  const graph = new Graph();
  // Of its ways to rank, this one takes a third of the time for 200 services, and looks the same.
  const ranker = "tight-tree";
  graph.setGraph({ rankdir: "LR", ranker, ...SPACE });
  for (const key of keys) graph.setNode(idOf(key), { ...NODE });
  const drawn = edges.filter(({ from, to }) => from !== to);
  for (const { from, to } of drawn)
    graph.setEdge(idOf(from), idOf(to), { ...LABEL, labelpos: "c" });
  layout(graph);
  /** @param {Edge} edge @returns {Point & { points: Point[] }} */
  const routeOf = ({ from, to }) => graph.edge(idOf(from), idOf(to));
  const { width = 0, height = 0 } = graph.graph();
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

/** The layout puts all neighbours of an empty id, such as `OTHERS`, in one place. @param {string} key */
function idOf(key) {
  return `#${key}`;
}

/** @typedef {{ readonly x: number, readonly y: number }} Point */

/**
 * From the right side of a service to the left side of another one. Of the layout's own points only those count that
 * lead past the services between them, which is each second one, and the place of the label.
 * @param {Point} from
 * @param {Point & { readonly points: readonly Point[] }} label
 * @param {Point} to
 * @returns {Point[]}
 */
function lineBetween(from, label, to) {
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
