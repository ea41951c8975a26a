import { h } from "preact";
import { useContext, useMemo, useState } from "preact/hooks";
import { serviceHref, viewHref } from "../model/address.ts";
import type { OperatorChange } from "../model/command-line.ts";
import {
  formatCount,
  formatLatency,
  formatRate,
  formatStatusClasses,
  formatSuccess,
} from "../model/format-stats.ts";
import {
  type InstancePageRow,
  type ServiceName,
  type ServiceOverview,
  type ServiceTraffic,
  serviceKey,
  serviceRole,
  shortServiceName,
  type TrafficStatsJson,
} from "../model/mesh.ts";
import { callerProblems } from "../model/reported.ts";
import { compareNames, successShare } from "../model/sorting.ts";
import { RECENT_WINDOW } from "../model/time-windows.ts";
import { SOME_FAIL, summarizeProblems } from "../model/trouble.ts";
import { ViewQuery } from "../navigation.ts";
import { usePolled } from "../polled.ts";
import { BalancingSection } from "./balancing.ts";
import { ChangeDialog } from "./change-dialog.ts";
import { ConnectionsTable, RateCell } from "./connections-table.ts";
import { ExternalEndpoints } from "./external-endpoints.ts";
import { InstancesSection, InstancesTable, type OpenDialog } from "./instances-table.ts";
import { OperationsTable } from "./operations-table.ts";
import { NumericCell, StatusIcon, TrafficHeading } from "./parts.ts";
import { ImportedInstances } from "./regions-view.ts";
import { ReportedProblems } from "./reported-problems.ts";
import { RoutesSection } from "./routes-view.ts";
import { RulesSection } from "./rules-view.ts";
import { type SortableColumn, sortableTable } from "./sortable-table.ts";
import { TrafficChart } from "./traffic-chart.ts";

const REFRESH_MS = 2_000;

const NO_CALLS = "No calls in the last minute.";

const PERIODS = {
  minutes: { title: "2 minutes", seconds: 120, step: "second", rows: "lastMinutes" },
  hour: { title: "1 hour", seconds: 3_600, step: "10 s", rows: "lastHour" },
} as const;

const RATES = [
  { label: "all", colour: "accent", fill: true },
  { label: "failed", colour: "error", dash: [6, 3] },
];

const LATENCIES = [
  { label: "p50", colour: "accent" },
  { label: "p99", colour: "second", dash: [6, 3] },
];

type ServiceViewProps = ServiceName &
  Omit<KnownServiceProps, "service"> & { instance: string | undefined };

export function ServiceView({ namespace, name, instance, ...props }: ServiceViewProps) {
  const service = props.services.find((one) => one.namespace === namespace && one.name === name);
  if (service === undefined) return h(UnknownService, { namespace, name });
  if (instance !== undefined && service.region === undefined)
    return h(OneInstance, { service, id: instance, server: props.server });
  if (service.isRouted) return h(RoutedService, { service, ...props });
  if (service.configuredBy) return h(ConfiguredService, { service, ...props });
  return h(service.region === undefined ? KnownService : ImportedService, { service, ...props });
}

interface KnownServiceProps {
  readonly service: ServiceOverview;
  readonly period: keyof typeof PERIODS;
  readonly services: readonly ServiceOverview[];
  readonly server: string;
}

function KnownService({ service, period, services, server }: KnownServiceProps) {
  const { externalEndpoints: external } = service;
  const query = queryOf(service);
  const traffic = usePolled("traffic?", REFRESH_MS, query);
  const instances = usePolled("instances?", REFRESH_MS, query);
  const reported = usePolled("reported?", REFRESH_MS, query).answer;
  const [change, setChange] = useState<OperatorChange | undefined>(undefined);
  return [
    h(Heading, { service, period }),
    reported && h(ReportedProblems, { problems: callerProblems(reported) }),
    h(ConnectionsTable, { endpoints: traffic.answer?.endpoints ?? [] }),
    h(Charts, { traffic: traffic.answer, period }),
    h(OperationsTable, { operations: traffic.answer?.operations ?? [] }),
    h(RoutesSection, { query }),
    h("div", { class: "columns" }, [
      h(Neighbours, { title: "Called by", none: NO_CALLS, calls: callersOf(service) }),
      external === undefined &&
        h(Neighbours, {
          title: "Calls",
          none: "This service is not calling any other service.",
          calls: calleesOf(service, services),
        }),
    ]),
    external && h(ExternalEndpoints, { external, measured: traffic.answer?.endpoints ?? [] }),
    (external === undefined || service.instances > 0) &&
      h(InstancesSection, {
        count: service.instances,
        instances: instances.answer,
        problem: instances.problem?.message,
        endpoints: traffic.answer?.endpoints ?? [],
        reports: reported?.instances ?? [],
        ask: (verb, instance) => setChange(changeOf(verb, instance)),
      }),
    h(RulesSection, { query }),
    h("div", { class: "columns" }, h(BalancingSection, { service, query, ask: setChange })),
    change &&
      h(ChangeDialog, {
        change,
        instances: instances.answer ?? [],
        server,
        close: () => setChange(undefined),
      }),
  ];
}

/** The target of a link to an instance. */
function OneInstance({
  service,
  id,
  server,
}: {
  service: ServiceOverview;
  id: string;
  server: string;
}) {
  const query = queryOf(service);
  const endpoints = usePolled("traffic?", REFRESH_MS, query).answer?.endpoints ?? [];
  const { answer: instances, problem } = usePolled("instances?", REFRESH_MS, query);
  const reports = usePolled("reported?", REFRESH_MS, query).answer?.instances ?? [];
  const [change, setChange] = useState<OperatorChange | undefined>(undefined);
  const own = instances?.find((one) => one.id === id);
  const name = shortServiceName(serviceKey(service));
  const ask: OpenDialog = (verb, instance) => setChange(changeOf(verb, instance));
  const note =
    instances === undefined
      ? (problem?.message ?? "Loading…")
      : `${name} has no instance ${id} now. Its events may say why.`;
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, [
        h("a", { class: "parent", href: serviceHref(service) }, name),
        h("span", { class: "parent", "aria-hidden": "true" }, " / "),
        id,
      ]),
      h(
        "a",
        { href: viewHref(["events"], { service: serviceKey(service), instance: id }) },
        "Events of this instance",
      ),
    ]),
    h(ConnectionsTable, { endpoints: endpoints.filter((one) => one.id === id) }),
    own === undefined
      ? h("p", { class: "quiet" }, note)
      : h("section", {}, [
          h(TrafficHeading, { title: "Instance" }),
          h(InstancesTable, { instances: [own], endpoints, reports, ask }),
        ]),
    change &&
      h(ChangeDialog, {
        change,
        instances: instances ?? [],
        server,
        close: () => setChange(undefined),
      }),
  ];
}

/** A service whose Route needs no instances, such as a gateway's. */
function RoutedService({ service, period, services }: KnownServiceProps) {
  const query = queryOf(service);
  const traffic = usePolled("traffic?", REFRESH_MS, query).answer;
  return [
    h(Heading, { service, period }),
    h(Charts, { traffic, period }),
    h(RulesSection, { query, isGateway: service.isGateway === true }),
    h(RoutesSection, { query }),
    h(OperationsTable, { operations: traffic?.operations ?? [] }),
    h(
      "div",
      { class: "columns" },
      service.isGateway
        ? h(Neighbours, { title: "Calls", none: NO_CALLS, calls: calleesOf(service, services) })
        : h(Neighbours, { title: "Called by", none: NO_CALLS, calls: callersOf(service) }),
    ),
  ];
}

/** A service that has resources, but does not exist for callers until an instance registers. */
function ConfiguredService({ service, server }: KnownServiceProps) {
  const query = queryOf(service);
  const [change, setChange] = useState<OperatorChange | undefined>(undefined);
  return [
    h(Heading, { service }),
    h("section", { class: "routes" }, [
      h("p", {}, `The service has these resources: ${service.configuredBy?.join(", ")}.`),
      h("p", { class: "quiet" }, "The service has no instances in this cluster."),
    ]),
    h(RulesSection, { query }),
    h("div", { class: "columns" }, h(BalancingSection, { service, query, ask: setChange })),
    change && h(ChangeDialog, { change, server, close: () => setChange(undefined) }),
  ];
}

function queryOf({ namespace, name }: ServiceName): string {
  return new URLSearchParams({ namespace, service: name }).toString();
}

function ImportedService({ service, period }: KnownServiceProps) {
  const query = queryOf(service);
  const traffic = usePolled("traffic?", REFRESH_MS, query).answer;
  const endpoints = traffic?.endpoints ?? [];
  return [
    h(Heading, { service, period }),
    h(ConnectionsTable, { endpoints }),
    h(Charts, { traffic, period }),
    h(OperationsTable, { operations: traffic?.operations ?? [] }),
    h("section", {}, [
      h(TrafficHeading, { title: formatCount(service.instances, "instance") }),
      h(ImportedInstances, { query, endpoints }),
    ]),
    h(
      "div",
      { class: "columns" },
      h(Neighbours, {
        title: "Called by",
        none: NO_CALLS,
        calls: callersOf(service),
      }),
    ),
  ];
}

/** Without `period`, the heading has no links to traffic. */
function Heading({ service, period }: { service: ServiceOverview; period?: keyof typeof PERIODS }) {
  const { namespace, name } = service;
  const trouble = summarizeProblems(service);
  const role = serviceRole(service);
  const classes = formatStatusClasses(service);
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, [
        h("a", { class: "parent", href: viewHref(["services"]) }, "Services"),
        h("span", { class: "parent", "aria-hidden": "true" }, " / "),
        namespace !== "default" && h("span", { class: "namespace" }, `${namespace}/`),
        name,
      ]),
      role && h("p", { class: "quiet" }, role),
      trouble.text !== "" && h("p", { class: "trouble" }, [h(StatusIcon, trouble), trouble.text]),
      period &&
        h("a", { href: viewHref(["services", namespace, name, "requests"]) }, "Live requests"),
      period && h(Periods, { service, period }),
    ]),
    h("p", { class: "summary classes" }, [
      classes.map((text) => h("span", {}, text)),
      classes.length > 0 && h("span", { class: "window" }, `in the ${RECENT_WINDOW}`),
    ]),
  ];
}

function changeOf(
  verb: Parameters<OpenDialog>[0],
  { namespace, service, id, registrationId }: InstancePageRow,
): OperatorChange {
  const name = { namespace, service, instance: id };
  if (verb === "weight") return { verb, ...name, weight: null };
  return { verb, ...name, ...(verb === "evict" && { registration: registrationId }) };
}

function Periods({ service, period }: { service: ServiceOverview; period: keyof typeof PERIODS }) {
  const query = useContext(ViewQuery);
  const links = Object.entries(PERIODS).map(([name, { title }]) => {
    const isShown = name === period;
    const href = viewHref(["services", service.namespace, service.name], {
      ...query,
      period: name === "minutes" ? "" : name,
    });
    return h("a", { key: name, href, "aria-current": isShown ? "true" : undefined }, title);
  });
  return h("nav", { class: "choice", "aria-label": "Time range of the charts" }, links);
}

type ChartsProps = { traffic: ServiceTraffic | undefined; period: keyof typeof PERIODS };

function Charts({ traffic, period }: ChartsProps) {
  const { seconds, step, rows } = PERIODS[period];
  const shown = traffic?.[rows];
  const columns = useMemo(() => {
    const all = shown ?? [];
    const times = all.map(([time]) => time);
    return {
      rates: [times, all.map((row) => row[1]), all.map((row) => row[1] && row[1] * row[2])],
      latencies: [times, all.map((row) => row[3]), all.map((row) => row[4])],
    };
  }, [shown]);
  const common = { spanSeconds: seconds, step };
  return h("div", { class: "charts" }, [
    h(TrafficChart, {
      ...common,
      title: "Requests",
      unit: "/s",
      lines: RATES,
      columns: columns.rates,
      showsEveryGap: true,
      format: (value) => formatRate(value ?? undefined),
    }),
    h(TrafficChart, {
      ...common,
      title: "Latency",
      unit: "ms",
      lines: LATENCIES,
      columns: columns.latencies,
      format: formatLatency,
    }),
  ]);
}

type Calls = TrafficStatsJson & { readonly key: string };

function callersOf({ callers }: ServiceOverview): Calls[] {
  return callers.map(({ source, ...stats }) => ({ key: source, ...stats }));
}

function calleesOf(service: ServiceOverview, services: readonly ServiceOverview[]): Calls[] {
  return services
    .filter(({ isRouted }) => !isRouted)
    .flatMap((one) =>
      one.callers
        .filter(({ source }) => source === serviceKey(service))
        .map(({ source: _, ...stats }) => ({ key: serviceKey(one), ...stats })),
    );
}

/** The tables are above the instances, which must stay within reach. Failing calls come first. */
const MAX_NEIGHBOURS = 8;

const NEIGHBOUR_COLUMNS: readonly SortableColumn<Calls>[] = [
  ["Service", false, ({ key }) => shortServiceName(key)],
  ["Requests/s", true, ({ perSecond }) => perSecond],
  ["Success %", true, successShare],
  ["p99 ms", true, ({ p99Ms }) => p99Ms],
];

type NeighboursProps = { title: string; none: string; calls: readonly Calls[] };

function Neighbours({ title, none, calls }: NeighboursProps) {
  const rank = ({ failedShare }: Calls) => (failedShare < SOME_FAIL ? 1 : 0);
  const rows = calls.toSorted((a, b) => rank(a) - rank(b) || compareNames(a.key, b.key));
  return h("section", {}, [
    h(TrafficHeading, { title }),
    rows.length === 0
      ? h("p", { class: "quiet" }, none)
      : sortableTable({
          label: title,
          columns: NEIGHBOUR_COLUMNS,
          kind: "neighbours",
          rows,
          limit: MAX_NEIGHBOURS,
          row: ({ key, ...stats }) =>
            h("tr", { key }, [
              h(
                "th",
                { scope: "row" },
                key === ""
                  ? "Other clients"
                  : h(
                      "a",
                      { href: viewHref(["services", ...key.split("/")]) },
                      shortServiceName(key),
                    ),
              ),
              h(RateCell, { row: stats }),
              h(NumericCell, { label: "Success", unit: " %" }, formatSuccess(stats)),
              h(NumericCell, { label: "p99", unit: " ms" }, formatLatency(stats.p99Ms)),
            ]),
        }),
  ]);
}

function UnknownService({ namespace, name }: { namespace: string; name: string }) {
  return h("section", { class: "empty" }, [
    h("h1", {}, `There is no service ${shortServiceName(`${namespace}/${name}`)}`),
    h("p", {}, "The service was never registered, or was removed after its last instance left."),
    h("p", {}, h("a", { href: viewHref(["services"]) }, "All services")),
  ]);
}
