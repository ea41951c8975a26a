import { h } from "preact";
import { useMemo, useState } from "preact/hooks";
import { addressOf } from "../model/address.ts";
import { counted, latency, success } from "../model/format-stats.ts";
import {
  byNamespace,
  type CallGraph,
  callGraph,
  type Edge,
  edgeKey,
  nameOf,
  namespacesOf,
  needsGroups,
  OTHERS,
  placed,
} from "../model/graph.ts";
import { keyOf, type Service, shortName } from "../model/mesh.ts";
import { successOf } from "../model/sorting.ts";
import { usePolled } from "../polled.ts";
import { CallMap } from "./call-map.ts";
import { RateCell } from "./connections-table.ts";
import { NumericCell, replaceAddress, Search } from "./parts.ts";
import { type Column, sortableTable } from "./sortable-table.ts";

const GATEWAYS_MS = 5_000;

const COLUMNS: readonly Column<Edge>[] = [
  ["From", false, ({ from }) => nameOf(from)],
  ["To", false, ({ to }) => nameOf(to)],
  ["Requests/s", true, ({ perSecond }) => perSecond],
  ["Success %", true, successOf],
  ["p99 ms", true, ({ p99Ms }) => p99Ms],
];

interface TopologyViewProps {
  readonly services: readonly Service[];
  readonly focus: string;
  readonly namespace: string;
  /** `namespace` or `service`; by default it depends on the size of the map */
  readonly group: string;
}

/** Which services call which. */
export function TopologyView({ services, focus, namespace, group }: TopologyViewProps) {
  /** What is typed, until it names a service. */
  const [typed, setTyped] = useState<string | undefined>(undefined);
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
  const show = (key: string | undefined) => {
    if (key === undefined) return;
    setTyped(undefined);
    focusOn(key);
  };
  const changed = (text: string) => {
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

function focusOn(key: string): void {
  replaceAddress(addressOf(["topology"], { service: key }));
}

interface ScopeProps {
  readonly calls: CallGraph;
  readonly namespace: string;
  readonly isGrouped: boolean;
}

function Scope({ calls, namespace, isGrouped }: ScopeProps) {
  const link = (group: string, text: string) =>
    h("a", { href: addressOf(["topology"], { group }) }, text);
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

function Focus({ focus }: { focus: string }) {
  return [
    h("span", {}, ["callers and dependencies of ", h("strong", {}, shortName(focus))]),
    h("a", { href: addressOf(["services", ...focus.split("/")]) }, "service details"),
    h("a", { href: addressOf(["topology"]) }, "all services"),
  ];
}

function NoCalls({ focus }: { focus: string }) {
  return h("section", { class: "empty" }, [
    h("h2", {}, focus === "" ? "No calls yet" : `${shortName(focus)} has no recent calls`),
    h(
      "p",
      {},
      "Calls appear here within seconds of the first request through an agent or the library. xDS clients do not report their calls.",
    ),
  ]);
}

/** The same as the map, for people who read rather than look. */
function Calls({ graph, isOpen }: { graph: CallGraph; isOpen: boolean }) {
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

function Silent({ silent }: { silent: readonly string[] }) {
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
