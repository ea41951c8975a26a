import { h } from "preact";
import { useMemo } from "preact/hooks";
import { addressOf, serviceAddress } from "../model/address.ts";
import { counted, latency, rate, refused, success } from "../model/format-stats.ts";
import { keyOf, type Service, type Trends } from "../model/mesh.ts";
import { successOf } from "../model/sorting.ts";
import { byTrouble, type Trouble } from "../model/trouble.ts";
import { usePolled } from "../polled.ts";
import { RateCell } from "./connections-table.ts";
import { Mark, NumericCell, replaceAddress, Search } from "./parts.ts";
import { type Column, sortableTable } from "./sortable-table.ts";
import { SparkLine } from "./spark-line.ts";

/** A minute is the smallest step of a trend. */
const TRENDS_MS = 20_000;

const COLUMNS: readonly Column<ReturnType<typeof byTrouble>[number]>[] = [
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

interface ServicesViewProps {
  readonly services: readonly Service[];
  readonly search: string;
}

/** All services, troubled ones first. */
export function ServicesView({ services, search }: ServicesViewProps) {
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

function Summary({ all }: { all: ReturnType<typeof byTrouble> }) {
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

interface ServiceRowProps {
  readonly service: Service;
  readonly trouble: Trouble;
  readonly minutes: Trends[string] | undefined;
}

function ServiceRow({ service, trouble, minutes }: ServiceRowProps) {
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
