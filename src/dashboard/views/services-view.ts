import { h } from "preact";
import { useMemo } from "preact/hooks";
import { serviceHref } from "../model/address.ts";
import {
  format4xxShare,
  formatCount,
  formatLatency,
  formatRate,
  formatSuccess,
} from "../model/format-stats.ts";
import {
  type ServiceOverview,
  serviceKey,
  serviceRole,
  shortServiceName,
  type TrafficTrends,
  totalPerSecond,
} from "../model/mesh.ts";
import { searchFor } from "../model/search.ts";
import { successShare } from "../model/sorting.ts";
import { RECENT_WINDOW } from "../model/time-windows.ts";
import { type ProblemSummary, sortByProblems, summarizeMesh } from "../model/trouble.ts";
import { changeQuery } from "../navigation.ts";
import { usePolled } from "../polled.ts";
import type { AlarmReport } from "./alarms-view.ts";
import { RateCell } from "./connections-table.ts";
import { FoundInstances } from "./found-instances.ts";
import { NumericCell, SearchField, StatusIcon } from "./parts.ts";
import { RegionsSection } from "./regions-view.ts";
import { type SortableColumn, sortableTable } from "./sortable-table.ts";
import { SparkLine } from "./spark-line.ts";

/** The polling interval for trends, which have a resolution of one minute. */
const TRENDS_MS = 20_000;

const COLUMNS: readonly SortableColumn<ReturnType<typeof sortByProblems>[number]>[] = [
  ["Service", false, ({ service }) => `${service.name} ${service.namespace}`],
  ["Last hour"],
  ["Requests/s", true, ({ service }) => service.perSecond],
  ["Success %", true, ({ service }) => successShare(service)],
  ["4xx %", true, ({ service }) => service.refusedShare],
  ["p50 ms", true, ({ service }) => service.p50Ms],
  ["p99 ms", true, ({ service }) => service.p99Ms],
  ["Healthy", true, ({ service }) => service.healthy],
  ["Problems"],
];

interface ServicesViewProps {
  readonly services: readonly ServiceOverview[];
  readonly report: AlarmReport | undefined;
  readonly isUnsure: boolean;
  readonly search: string;
}

export function ServicesView({ services, report, isUnsure, search }: ServicesViewProps) {
  const trends = usePolled("trends", TRENDS_MS, "imports&configured").answer;
  const all = useMemo(() => sortByProblems(services), [services]);
  const matches = searchFor(search);
  const shown = all.filter(({ service }) => matches(shortServiceName(serviceKey(service))));
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, "Services"),
      h(Summary, { services, report, isUnsure }),
      h(SearchField, {
        id: "search",
        label: "Search",
        value: search,
        placeholder: "service or instance",
        onChange: (q) => changeQuery({ q }),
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
            key: serviceKey(service),
            service,
            trouble,
            minutes: trends?.[serviceKey(service)],
          }),
      }),
    search.trim() !== "" && h(FoundInstances, { search: search.trim() }),
    h(RegionsSection, {}),
  ];
}

function Summary({ services, report, isUnsure }: Omit<ServicesViewProps, "search">) {
  const instances = services.reduce((sum, service) => sum + service.instances, 0);
  return h("p", { class: "summary" }, [
    h("span", {}, formatCount(services.length, "service")),
    h("span", {}, formatCount(instances, "instance")),
    h("span", {}, `${formatRate(totalPerSecond(services))} requests/s`),
    h("span", {}, isUnsure ? "current state unknown" : summarizeMesh(services, report)),
    h("span", { class: "window" }, `traffic of the ${RECENT_WINDOW}`),
  ]);
}

type ServiceRowProps = {
  service: ServiceOverview;
  trouble: ProblemSummary;
  minutes: TrafficTrends[string] | undefined;
};

function ServiceRow({ service, trouble, minutes }: ServiceRowProps) {
  const { namespace, name, healthy, instances, p50Ms, p99Ms } = service;
  return h("tr", {}, [
    h("th", { scope: "row" }, [
      h("a", { href: serviceHref(service) }, name),
      namespace !== "default" && [" ", h("span", { class: "namespace" }, namespace)],
    ]),
    h("td", { class: "trend", "data-label": "Last hour" }, h(SparkLine, { minutes })),
    h(RateCell, { row: service }),
    h(NumericCell, { label: "Success", unit: " %" }, formatSuccess(service)),
    h(NumericCell, { label: "4xx", unit: " %" }, format4xxShare(service)),
    h(NumericCell, { label: "p50", unit: " ms" }, formatLatency(p50Ms)),
    h(NumericCell, { label: "p99", unit: " ms" }, formatLatency(p99Ms)),
    h(
      NumericCell,
      { label: "Healthy" },
      serviceRole(service) ?? `${service.importProblem ? "?" : healthy} of ${instances}`,
    ),
    h("td", { class: "trouble" }, trouble.text !== "" && [h(StatusIcon, trouble), trouble.text]),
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
