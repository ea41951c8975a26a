import { h } from "preact";
import { useMemo } from "preact/hooks";
import { addressOf, serviceAddress } from "../model/address.js";
import { counted, latency, rate, refused, success } from "../model/format-stats.js";
import { keyOf } from "../model/mesh.js";
import { successOf } from "../model/sorting.js";
import { byTrouble } from "../model/trouble.js";
import { usePolled } from "../polled.js";
import { RateCell } from "./connections-table.js";
import { Mark, NumericCell, replaceAddress, Search } from "./parts.js";
import { sortableTable } from "./sortable-table.js";
import { SparkLine } from "./spark-line.js";

/** A minute is the smallest step of a trend. */
const TRENDS_MS = 20_000;

/** @type {readonly import("./sortable-table.js").Column<ReturnType<typeof byTrouble>[number]>[]} */
const COLUMNS = [
  ["Service", false, ({ service }) => `${service.name} ${service.namespace}`],
  ["Last hour"],
  ["Requests/s", true, ({ service }) => service.perSecond],
  ["Success %", true, ({ service }) => successOf(service)],
  ["4xx %", true, ({ service }) => service.refusedShare],
  ["p50 ms", true, ({ service }) => service.p50Ms],
  ["p99 ms", true, ({ service }) => service.p99Ms],
  ["Healthy", true, ({ service }) => service.healthy],
  ["Problems"],
];

/**
 * All services, troubled ones first.
 * @param {{ services: readonly import("../model/mesh.js").Service[], search: string }} props
 */
export function ServicesView({ services, search }) {
  const trends = usePolled("trends", TRENDS_MS).answer;
  const all = useMemo(() => byTrouble(services), [services]);
  const shown = all.filter(({ service }) => keyOf(service).includes(search.trim().toLowerCase()));
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, "Services"),
      h(Summary, { all }),
      h(Search, {
        id: "search",
        label: "Search",
        value: search,
        onChange: (q) => replaceAddress(addressOf(["services"], { q })),
      }),
    ]),
    services.length === 0 && h(NoServices, {}),
    services.length > 0 &&
      shown.length === 0 &&
      h("p", { class: "quiet" }, `No service has “${search}” in its name.`),
    shown.length > 0 &&
      sortableTable({
        label: "Services",
        columns: COLUMNS,
        kind: "services",
        rows: shown,
        row: ({ service, trouble }) =>
          h(ServiceRow, {
            key: keyOf(service),
            service,
            trouble,
            minutes: trends?.[keyOf(service)],
          }),
      }),
  ];
}

/** @param {{ all: ReturnType<typeof byTrouble> }} props */
function Summary({ all }) {
  const instances = all.reduce((sum, { service }) => sum + service.instances, 0);
  const perSecond = all.reduce((sum, { service }) => sum + (service.perSecond ?? 0), 0);
  const troubled = all.filter(({ trouble }) => ["error", "warning"].includes(trouble.urgency));
  return h("p", { class: "summary" }, [
    h("span", {}, counted(all.length, "service")),
    h("span", {}, counted(instances, "instance")),
    h("span", {}, `${rate(perSecond)} requests/s`),
    h("span", {}, troubled.length === 0 ? "no problems" : `${troubled.length} with problems`),
  ]);
}

/**
 * @param {{
 *   service: import("../model/mesh.js").Service,
 *   trouble: import("../model/trouble.js").Trouble,
 *   minutes: import("../model/mesh.js").Trends[string] | undefined,
 * }} props
 */
function ServiceRow({ service, trouble, minutes }) {
  const { namespace, name, healthy, instances, p50Ms, p99Ms } = service;
  return h("tr", {}, [
    h("th", { scope: "row" }, [
      h("a", { href: serviceAddress(service) }, name),
      namespace !== "default" && [" ", h("span", { class: "namespace" }, namespace)],
    ]),
    h("td", { class: "trend", "data-label": "Last hour" }, h(SparkLine, { minutes })),
    h(RateCell, { row: service }),
    h(NumericCell, { label: "Success", unit: " %" }, success(service)),
    h(NumericCell, { label: "4xx", unit: " %" }, refused(service)),
    h(NumericCell, { label: "p50", unit: " ms" }, latency(p50Ms)),
    h(NumericCell, { label: "p99", unit: " ms" }, latency(p99Ms)),
    h(NumericCell, { label: "Healthy" }, `${healthy} of ${instances}`),
    h("td", { class: "trouble" }, trouble.text !== "" && [h(Mark, trouble), trouble.text]),
  ]);
}

function NoServices() {
  return h("section", { class: "empty" }, [
    h("h2", {}, "No service has registered yet"),
    h("p", {}, "Register a service that listens on this machine:"),
    h("pre", {}, "weir register orders 127.0.0.1:8080"),
    h(
      "p",
      {},
      "The service appears here immediately. Metrics appear after the first request through an agent.",
    ),
  ]);
}
