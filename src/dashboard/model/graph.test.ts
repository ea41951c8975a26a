import { expect, test } from "vitest";
import {
  callGraph,
  EDGE_LABEL_SIZE,
  edgeKey,
  groupByNamespace,
  layOutGraph,
  NODE_SIZE,
  needsNamespaceGroups,
  OTHER_CLIENTS,
} from "./graph.ts";

const stats = { perSecond: 1, failedShare: 0, refusedShare: 0, p50Ms: 1, p95Ms: 1, p99Ms: 1 };
const gauges = { inFlight: 0, ejectedBy: 0, retriesPerSecond: 0 };

function aService(name: string, ...sources: readonly string[]) {
  const states = { instances: 1, healthy: 1, unhealthy: 0, suspect: 0, draining: 0 };
  const callers = sources.map((source) => ({ source, ...stats, ...gauges }));
  return { namespace: "default", name, balancing: "", callers, ...states };
}

const services = [
  aService("web", OTHER_CLIENTS),
  aService("orders", "default/web"),
  aService("cart", "default/web", "default/orders"),
  aService("idle"),
  aService("loop", "default/loop", "default/cart"),
];

test("the call map omits idle services, and a focus keeps only one service and its neighbours", () => {
  expect(callGraph(services, "").keys).toEqual([
    ...[OTHER_CLIENTS, "default/cart", "default/loop", "default/orders", "default/web"],
  ]);
  const { keys, edges } = callGraph(services, "default/orders");
  expect(keys).toEqual(["default/cart", "default/orders", "default/web"]);
  expect(edges.map(edgeKey)).toEqual(["default/web default/orders", "default/orders default/cart"]);
});

/** 300 services in 10 namespaces. Each service is called by an earlier service or by other clients. */
const many = Array.from({ length: 300 }, (_, i) => ({
  ...aService(`s${i}`, i < 20 ? OTHER_CLIENTS : `n${Math.floor(i / 90)}/s${Math.floor(i / 3)}`),
  namespace: `n${Math.floor(i / 30)}`,
}));

test("a large call map is grouped by namespace, with the call rates summed", () => {
  const whole = callGraph(many, "");
  expect([needsNamespaceGroups(whole), needsNamespaceGroups(callGraph(services, ""))]).toEqual([
    true,
    false,
  ]);
  const { keys, edges } = groupByNamespace(whole, "");
  expect(keys).toHaveLength(11);
  expect(edges.reduce((sum, { perSecond }) => sum + perSecond, 0)).toBe(300);
  const open = groupByNamespace(whole, "n3");
  expect(open.keys.filter((key) => !key.startsWith("n3/"))).toEqual(["n1/*", "n9/*"]);
  expect(open.keys).toHaveLength(32);
});

test.each([
  ["a chain", callGraph(services, "")],
  [
    "other clients",
    callGraph(
      ["a", "b", "c"].map((name) => aService(name, OTHER_CLIENTS)),
      "",
    ),
  ],
  ["300 services", callGraph(many, "")],
  ["their namespaces", groupByNamespace(callGraph(many, ""), "")],
])("the call map places callers left of their callees, without overlaps: %s", (_, graph) => {
  const { nodes, lines, width, height } = layOutGraph(graph);
  for (const { from, to } of graph.edges) {
    if (from === to) continue;
    expect(nodes.get(from)?.x).toBeLessThan(nodes.get(to)?.x ?? 0);
    expect(lines.get(edgeKey({ from, to }))?.length).toBeGreaterThan(1);
  }
  const places = [...nodes.values()];
  for (const [i, a] of places.entries()) {
    expect(a.x + NODE_SIZE.width / 2).toBeLessThanOrEqual(width);
    expect(a.y + NODE_SIZE.height / 2).toBeLessThanOrEqual(height);
    const overlaps = (b: typeof a) =>
      Math.abs(a.x - b.x) < NODE_SIZE.width && Math.abs(a.y - b.y) < NODE_SIZE.height;
    expect(places.slice(i + 1).filter(overlaps)).toEqual([]);
  }
});

test("on the call map, the labels of crossing lines do not overlap", () => {
  const callers = ["default/a", "default/b", "default/c"];
  const { labels, lines } = layOutGraph(
    callGraph([aService("x", ...callers), aService("y", ...callers)], ""),
  );
  const ys = Array.from(labels.values(), ({ y }) => y).sort((a, b) => a - b);
  expect(ys).toHaveLength(6);
  expect(ys.slice(1).filter((y, i) => y - (ys[i] ?? 0) < EDGE_LABEL_SIZE.height)).toEqual([]);
  for (const [key, { x, y }] of labels) expect(lines.get(key)).toContainEqual({ x, y });
});

test("the layout includes services that call each other in a cycle", () => {
  const circle = [aService("a", "default/b"), aService("b", "default/a")];
  const { nodes, lines } = layOutGraph(callGraph(circle, ""));
  expect([nodes.size, lines.size]).toEqual([2, 2]);
  // Each line ends at the side of its callee that faces the caller, where no node hides its arrowhead.
  for (const [key, points] of lines) {
    const [from = 0, to = 0] = key.split(" ").map((name) => nodes.get(name)?.x);
    expect(points.at(-1)?.x).toBe(to + (Math.sign(from - to) * NODE_SIZE.width) / 2);
  }
});

test("the call map draws a gateway's calls to its backends, and none to its own Route", () => {
  const edge = { ...aService("edge", "default/edge"), isRouted: true as const };
  expect(callGraph([edge, aService("web", "default/edge")], "").edges.map(edgeKey)).toEqual([
    "default/edge default/web",
  ]);
});
