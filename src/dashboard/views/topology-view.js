import { h } from "preact";
import { useMemo, useState } from "preact/hooks";
import { addressOf } from "../model/address.js";
import { counted, latency, success } from "../model/format-stats.js";
import {
  byNamespace,
  callGraph,
  edgeKey,
  nameOf,
  namespacesOf,
  needsGroups,
  OTHERS,
  placed,
} from "../model/graph.js";
import { keyOf, shortName } from "../model/mesh.js";
import { successOf } from "../model/sorting.js";
import { usePolled } from "../polled.js";
import { CallMap } from "./call-map.js";
import { RateCell } from "./connections-table.js";
import { NumericCell, replaceAddress, Search } from "./parts.js";
import { sortableTable } from "./sortable-table.js";

const GATEWAYS_MS = 5_000;

/** @type {readonly import("./sortable-table.js").Column<import("../model/graph.js").Edge>[]} */
const COLUMNS = [
  ["From", false, ({ from }) => nameOf(from)],
  ["To", false, ({ to }) => nameOf(to)],
  ["Requests/s", true, ({ perSecond }) => perSecond],
  ["Success %", true, successOf],
  ["p99 ms", true, ({ p99Ms }) => p99Ms],
];

/**
 * Which services call which.
 * @param {{ services: readonly import("../model/mesh.js").Service[], focus: string, namespace: string, group: string }} props
 *   `group`: `namespace` or `service`; by default it depends on the size of the map
 */
export function TopologyView({ services, focus, namespace, group }) {
  /** What is typed, until it names a service. */
  const [typed, setTyped] = useState(/** @type {string | undefined} */ (undefined));
  const gateways = usePolled("gateways", GATEWAYS_MS).answer?.gateways ?? [];
  const keys = services.map(keyOf);
  const calls = callGraph(services, focus);
  const wantsGroups =
    namespace !== "" || (group === "" ? needsGroups(calls) : group === "namespace");
  const isGrouped = focus === "" && wantsGroups;
  const graph = isGrouped ? byNamespace(calls, namespace) : calls;
  // Places depend on what calls what, not on how often: nothing moves while figures change.
  const shape = [graph.keys.join("|"), ...graph.edges.map(edgeKey).sort()].join("\n");
  const places = useMemo(() => placed(graph), [shape]);
  /** @param {string | undefined} key */
  const show = (key) => {
    if (key === undefined) return;
    setTyped(undefined);
    focusOn(key);
  };
  /** @param {string} text */
  const changed = (text) => {
    setTyped(text);
    show(text === "" ? "" : keys.find((key) => shortName(key) === text));
  };
  const silent = keys.filter((key) => !calls.keys.includes(key));
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, "Topology"),
      h(
        "p",
        { class: "summary" },
        focus === "" ? h(Scope, { calls, namespace, isGrouped }) : h(Focus, { focus }),
      ),
      h(Search, {
        id: "focus",
        label: "Show only",
        value: typed ?? shortName(focus),
        options: keys.map(shortName),
        onChange: changed,
        onEnter: () => show(keys.find((key) => key.includes(typed ?? focus))),
      }),
    ]),
    graph.edges.length === 0 && h(NoCalls, { focus }),
    graph.edges.length > 0 && h(CallMap, { services, graph, places, gateways, focus }),
    graph.edges.length > 0 && h(Calls, { graph, isOpen: focus !== "" }),
    focus === "" && silent.length > 0 && graph.edges.length > 0 && h(Silent, { silent }),
  ];
}

/** @param {string} key */
function focusOn(key) {
  replaceAddress(addressOf(["topology"], { service: key }));
}

/** @param {{ calls: import("../model/graph.js").CallGraph, namespace: string, isGrouped: boolean }} props */
function Scope({ calls, namespace, isGrouped }) {
  /** @param {string} group @param {string} text */
  const link = (group, text) => h("a", { href: addressOf(["topology"], { group }) }, text);
  if (namespace !== "")
    return [
      h("span", {}, ["calls to and from namespace ", h("strong", {}, namespace)]),
      link("namespace", "all namespaces"),
    ];
  return [
    h("span", {}, counted(calls.keys.filter((key) => key !== OTHERS).length, "service")),
    h("span", {}, counted(calls.edges.length, "connection")),
    isGrouped
      ? link("service", "show all services")
      : namespacesOf(calls.keys).length > 1 && link("namespace", "group by namespace"),
  ];
}

/** @param {{ focus: string }} props */
function Focus({ focus }) {
  return [
    h("span", {}, ["callers and dependencies of ", h("strong", {}, shortName(focus))]),
    h("a", { href: addressOf(["services", ...focus.split("/")]) }, "service details"),
    h("a", { href: addressOf(["topology"]) }, "all services"),
  ];
}

/** @param {{ focus: string }} props */
function NoCalls({ focus }) {
  return h("section", { class: "empty" }, [
    h("h2", {}, focus === "" ? "No calls yet" : `${shortName(focus)} has no recent calls`),
    h(
      "p",
      {},
      "Calls appear here within seconds of the first request through an agent or the library. xDS clients do not report their calls.",
    ),
  ]);
}

/** The same as the map, for people who read rather than look. @param {{ graph: import("../model/graph.js").CallGraph, isOpen: boolean }} props */
function Calls({ graph, isOpen }) {
  const rows = [...graph.edges].sort((a, b) => (edgeKey(a) < edgeKey(b) ? -1 : 1));
  return h("details", { open: isOpen }, [
    h("summary", {}, "Show as a table"),
    sortableTable({
      label: "Calls",
      columns: COLUMNS,
      kind: "calls",
      rows,
      row: (edge) =>
        h("tr", { key: edgeKey(edge) }, [
          h("th", { scope: "row" }, nameOf(edge.from)),
          h("td", {}, `${nameOf(edge.to)}${edge.isEncrypted ? " (encrypted)" : ""}`),
          h(RateCell, { row: edge }),
          h(NumericCell, { label: "Success", unit: " %" }, success(edge)),
          h(NumericCell, { label: "p99", unit: " ms" }, latency(edge.p99Ms)),
        ]),
    }),
  ]);
}

/** @param {{ silent: readonly string[] }} props */
function Silent({ silent }) {
  return h("details", {}, [
    h("summary", {}, `${counted(silent.length, "service")} without recent calls`),
    h(
      "ul",
      { class: "names" },
      silent.map((key) =>
        h(
          "li",
          { key },
          h("a", { href: addressOf(["services", ...key.split("/")]) }, shortName(key)),
        ),
      ),
    ),
  ]);
}
