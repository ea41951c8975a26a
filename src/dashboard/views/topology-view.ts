import { h } from "preact";
import { useMemo, useState } from "preact/hooks";
import { viewHref } from "../model/address.ts";
import { formatCount, formatLatency, formatSuccess } from "../model/format-stats.ts";
import {
  type CallEdge,
  type CallGraph,
  callGraph,
  edgeKey,
  groupByNamespace,
  layOutGraph,
  namespacesOf,
  needsNamespaceGroups,
  nodeName,
  OTHER_CLIENTS,
} from "../model/graph.ts";
import { type ServiceOverview, serviceKey, shortServiceName } from "../model/mesh.ts";
import { searchFor } from "../model/search.ts";
import { successShare } from "../model/sorting.ts";
import { RECENT_WINDOW } from "../model/time-windows.ts";
import { changeQuery } from "../navigation.ts";
import { CallMap } from "./call-map.ts";
import { RateCell } from "./connections-table.ts";
import { NumericCell, SearchField } from "./parts.ts";
import { type SortableColumn, sortableTable } from "./sortable-table.ts";

const COLUMNS: readonly SortableColumn<CallEdge>[] = [
  ["From", false, ({ from }) => nodeName(from)],
  ["To", false, ({ to }) => nodeName(to)],
  ["Requests/s", true, ({ perSecond }) => perSecond],
  ["Success %", true, successShare],
  ["p99 ms", true, ({ p99Ms }) => p99Ms],
];

interface TopologyViewProps {
  readonly services: readonly ServiceOverview[];
  readonly gateways: readonly string[];
  readonly focus: string;
  readonly namespace: string;
  /** The grouping: `namespace`, `service`, or `""` to choose by the size of the map. */
  readonly group: string;
}

export function TopologyView({ services, gateways, focus, namespace, group }: TopologyViewProps) {
  /** The text in the search field; `undefined` once the text matches a service name. */
  const [typed, setTyped] = useState<string | undefined>(undefined);
  // A caller such as a batch job is on the map without being a service.
  const keys = [...new Set([...services.map(serviceKey), ...callGraph(services, "").keys])].filter(
    (key) => key !== OTHER_CLIENTS,
  );
  const matches = searchFor(typed ?? "");
  const similar = keys.filter((key) => matches(shortServiceName(key)));
  const calls = callGraph(services, focus);
  const wantsGroups =
    namespace !== "" || (group === "" ? needsNamespaceGroups(calls) : group === "namespace");
  const isGrouped = focus === "" && wantsGroups;
  const graph = isGrouped ? groupByNamespace(calls, namespace) : calls;
  // The layout depends only on the nodes and edges, so that nothing moves when the rates change.
  const shape = [graph.keys.join("|"), ...graph.edges.map(edgeKey).sort()].join("\n");
  const places = useMemo(() => layOutGraph(graph), [shape]);
  const show = (key: string | undefined) => {
    if (key === undefined) return;
    setTyped(undefined);
    changeQuery({ service: key, namespace: "", group: "" });
  };
  const changed = (text: string) => {
    setTyped(text);
    const name = shortServiceName(text.trim().toLowerCase());
    show(name === "" ? "" : keys.find((key) => shortServiceName(key) === name));
  };
  const silent = services
    .filter(({ callers }) => callers.length === 0)
    .map(serviceKey)
    .filter((key) => !calls.keys.includes(key));
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, "Topology"),
      h("p", { class: "summary" }, [
        focus === "" ? h(Scope, { calls, namespace, isGrouped }) : h(Focus, { focus }),
        h("span", { class: "window" }, `traffic of the ${RECENT_WINDOW}`),
      ]),
      h(SearchField, {
        id: "focus",
        label: "Show only",
        value: typed ?? shortServiceName(focus),
        options: keys.map(shortServiceName),
        onChange: changed,
        onEnter: () => show(typed === undefined ? undefined : similar[0]),
      }),
    ]),
    typed !== undefined &&
      h("p", { class: "coverage", role: "status" }, describeMatches(typed, similar)),
    graph.edges.length === 0 && h(NoCalls, { focus, isKnown: keys.includes(focus) }),
    graph.edges.length > 0 &&
      h(CallMap, {
        key: `${focus} ${namespace} ${isGrouped}`,
        services,
        graph,
        places,
        gateways,
        focus,
      }),
    graph.edges.length > 0 && h(Calls, { graph, isOpen: focus !== "" }),
    focus === "" && silent.length > 0 && graph.edges.length > 0 && h(IdleServices, { silent }),
  ];
}

function describeMatches(typed: string, [first, ...others]: readonly string[]): string {
  if (first === undefined) return `No service has “${typed}” in its name, so the map is unchanged.`;
  const more =
    others.length === 0
      ? ""
      : ` The text also matches ${formatCount(others.length, "other service")}.`;
  return `Press Enter to show only ${shortServiceName(first)}.${more}`;
}

type ScopeProps = { calls: CallGraph; namespace: string; isGrouped: boolean };

function Scope({ calls, namespace, isGrouped }: ScopeProps) {
  const link = (group: string, text: string) =>
    h("a", { href: viewHref(["topology"], { group }) }, text);
  if (namespace !== "")
    return [
      h("span", {}, ["calls to and from namespace ", h("strong", {}, namespace)]),
      link("namespace", "all namespaces"),
    ];
  return [
    h("span", {}, formatCount(calls.keys.filter((key) => key !== OTHER_CLIENTS).length, "service")),
    h("span", {}, formatCount(calls.edges.length, "connection")),
    isGrouped
      ? link("service", "show all services")
      : namespacesOf(calls.keys).length > 1 && link("namespace", "group by namespace"),
  ];
}

function Focus({ focus }: { focus: string }) {
  return [
    h("span", {}, ["callers and dependencies of ", h("strong", {}, shortServiceName(focus))]),
    h("a", { href: viewHref(["services", ...focus.split("/")]) }, "service details"),
    h("a", { href: viewHref(["topology"]) }, "all services"),
  ];
}

function NoCalls({ focus, isKnown }: { focus: string; isKnown: boolean }) {
  if (focus !== "" && !isKnown)
    return h(
      "section",
      { class: "empty" },
      h("h2", {}, `There is no service ${shortServiceName(focus)}`),
    );
  return h("section", { class: "empty" }, [
    h("h2", {}, focus === "" ? "No calls yet" : `${shortServiceName(focus)} has no recent calls`),
    h(
      "p",
      {},
      "Calls appear here within seconds of the first request through an agent or the library. xDS clients do not report their calls.",
    ),
  ]);
}

/** Lists the calls as a table, as a text alternative to the map. */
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
          h("th", { scope: "row" }, nodeName(edge.from)),
          h("td", {}, `${nodeName(edge.to)}${edge.isEncrypted ? " (encrypted)" : ""}`),
          h(RateCell, { row: edge }),
          h(NumericCell, { label: "Success", unit: " %" }, formatSuccess(edge)),
          h(NumericCell, { label: "p99", unit: " ms" }, formatLatency(edge.p99Ms)),
        ]),
    }),
  ]);
}

function IdleServices({ silent }: { silent: readonly string[] }) {
  return h("details", {}, [
    h("summary", {}, `${formatCount(silent.length, "service")} without recent calls`),
    h(
      "ul",
      { class: "names" },
      silent.map((key) =>
        h(
          "li",
          { key },
          h("a", { href: viewHref(["services", ...key.split("/")]) }, shortServiceName(key)),
        ),
      ),
    ),
  ]);
}
