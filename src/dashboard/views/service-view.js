import { h } from "preact";
import { useMemo, useState } from "preact/hooks";
import { addressOf, serviceAddress } from "../model/address.js";
import { counted, latency, rate, statusClasses, success } from "../model/format-stats.js";
import { keyOf, shortName } from "../model/mesh.js";
import { troubleOf } from "../model/trouble.js";
import { usePolled } from "../polled.js";
import { Balancing } from "./balancing.js";
import { ChangeDialog } from "./change-dialog.js";
import { ConnectionsTable, RateCell } from "./connections-table.js";
import { InstancesTable } from "./instances-table.js";
import { Operations } from "./operations-table.js";
import { Mark, NumericCell, Table } from "./parts.js";
import { Routes } from "./routes-view.js";
import { TrafficChart } from "./traffic-chart.js";

const REFRESH_MS = 2_000;

const PERIODS = /** @type {const} */ ({
  minutes: { title: "2 minutes", seconds: 120, rows: "lastMinutes" },
  hour: { title: "1 hour", seconds: 3_600, rows: "lastHour" },
});

const RATES = [
  { label: "all", colour: "accent", fill: true },
  { label: "failed", colour: "error", dash: [6, 3] },
];

const LATENCIES = [
  { label: "p50", colour: "accent" },
  { label: "p99", colour: "second", dash: [6, 3] },
];

/**
 * One service: its traffic, its instances, and what it talks to.
 * @param {{
 *   namespace: string,
 *   name: string,
 *   period: keyof typeof PERIODS,
 *   services: readonly import("../model/mesh.js").Service[],
 *   server: string,
 * }} props
 */
export function ServiceView({ namespace, name, ...props }) {
  const service = props.services.find((one) => one.namespace === namespace && one.name === name);
  if (service === undefined) return h(UnknownService, { namespace, name });
  return h(KnownService, { service, ...props });
}

/**
 * @param {{
 *   service: import("../model/mesh.js").Service,
 *   period: keyof typeof PERIODS,
 *   services: readonly import("../model/mesh.js").Service[],
 *   server: string,
 * }} props
 */
function KnownService({ service, period, services, server }) {
  const { namespace, name } = service;
  const query = new URLSearchParams({ namespace, service: name }).toString();
  const traffic = usePolled("traffic?", REFRESH_MS, query);
  const instances = usePolled("instances?", REFRESH_MS, query);
  const [change, setChange] = useState(
    /** @type {import("../model/command-line.js").Change | undefined} */ (undefined),
  );
  const trouble = troubleOf(service);
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, [
        h("a", { class: "parent", href: addressOf(["services"]) }, "Services"),
        h("span", { class: "parent", "aria-hidden": "true" }, " / "),
        namespace !== "default" && h("span", { class: "namespace" }, `${namespace}/`),
        name,
      ]),
      trouble.text !== "" && h("p", { class: "trouble" }, [h(Mark, trouble), trouble.text]),
      h("a", { href: addressOf(["services", namespace, name, "requests"]) }, "Live requests"),
      h(Periods, { service, period }),
    ]),
    h(
      "p",
      { class: "summary classes" },
      statusClasses(service).map((text) => h("span", {}, text)),
    ),
    h(ConnectionsTable, { endpoints: traffic.answer?.endpoints ?? [] }),
    h(Charts, { traffic: traffic.answer, period }),
    h(Operations, { operations: traffic.answer?.operations ?? [] }),
    h(Routes, { query }),
    h("section", {}, [
      h("h2", {}, counted(service.instances, "instance")),
      h(InstancesTable, {
        instances: instances.answer ?? [],
        endpoints: traffic.answer?.endpoints ?? [],
        isLoading: instances.answer === undefined,
        ask: (verb, instance) => setChange(changeOf(verb, instance)),
      }),
    ]),
    h("div", { class: "columns" }, [
      h(Neighbours, {
        title: "Called by",
        none: "No calls in the last minute.",
        calls: callersOf(service),
      }),
      h(Neighbours, {
        title: "Calls",
        none: "This service is not calling any other service.",
        calls: calleesOf(service, services),
      }),
      h(Balancing, { service, query, ask: setChange }),
    ]),
    change && h(ChangeDialog, { change, server, close: () => setChange(undefined) }),
  ];
}

/**
 * @param {Parameters<import("./instances-table.js").Ask>[0]} verb
 * @param {import("../model/mesh.js").Instance} instance
 * @returns {import("../model/command-line.js").Change}
 */
function changeOf(verb, { namespace, service, id, registrationId, effective }) {
  const name = { namespace, service, instance: id };
  if (verb === "weight") return { verb, ...name, weight: null, why: effective.why };
  return { verb, ...name, registration: registrationId };
}

/** @param {{ service: import("../model/mesh.js").Service, period: keyof typeof PERIODS }} props */
function Periods({ service, period }) {
  const links = Object.entries(PERIODS).map(([name, { title }]) => {
    const query = name === "minutes" ? "" : `?period=${name}`;
    const isShown = name === period;
    const href = `${serviceAddress(service)}${query}`;
    return h("a", { key: name, href, "aria-current": isShown ? "true" : undefined }, title);
  });
  return h("nav", { class: "choice", "aria-label": "Time range of the charts" }, links);
}

/** @param {{ traffic: import("../model/mesh.js").ServiceTraffic | undefined, period: keyof typeof PERIODS }} props */
function Charts({ traffic, period }) {
  const { seconds, rows } = PERIODS[period];
  const shown = traffic?.[rows];
  const columns = useMemo(() => {
    const all = shown ?? [];
    const times = all.map(([time]) => time);
    return {
      rates: [times, all.map((row) => row[1]), all.map((row) => row[1] * row[2])],
      latencies: [times, all.map((row) => row[3]), all.map((row) => row[4])],
    };
  }, [shown]);
  const common = { spanSeconds: seconds };
  return h("div", { class: "charts" }, [
    h(TrafficChart, {
      ...common,
      title: "Requests",
      unit: "/s",
      lines: RATES,
      columns: columns.rates,
      format: (value) => rate(value ?? undefined),
    }),
    h(TrafficChart, {
      ...common,
      title: "Latency",
      unit: "ms",
      lines: LATENCIES,
      columns: columns.latencies,
      format: latency,
    }),
  ]);
}

/** @typedef {import("../model/mesh.js").Stats & { readonly key: string }} Calls */

/** @param {import("../model/mesh.js").Service} service @returns {Calls[]} */
function callersOf({ callers }) {
  return callers.map(({ source, ...stats }) => ({ key: source, ...stats }));
}

/** @param {import("../model/mesh.js").Service} service @param {readonly import("../model/mesh.js").Service[]} services @returns {Calls[]} */
function calleesOf(service, services) {
  return services.flatMap((one) =>
    one.callers
      .filter(({ source }) => source === keyOf(service))
      .map(({ source: _, ...stats }) => ({ key: keyOf(one), ...stats })),
  );
}

const NEIGHBOUR_TITLES = /** @type {const} */ ([
  ["Service"],
  ["Requests/s", true],
  ["Success %", true],
  ["p99 ms", true],
]);

/** @param {{ title: string, none: string, calls: readonly Calls[] }} props */
function Neighbours({ title, none, calls }) {
  const rows = [...calls].sort((a, b) => (a.key < b.key ? -1 : 1));
  return h("section", {}, [
    h("h2", {}, title),
    rows.length === 0
      ? h("p", { class: "quiet" }, none)
      : h(
          Table,
          { label: title, titles: NEIGHBOUR_TITLES, kind: "neighbours" },
          rows.map(({ key, ...stats }) =>
            h("tr", { key }, [
              h(
                "th",
                { scope: "row" },
                key === ""
                  ? "Other clients"
                  : h("a", { href: addressOf(["services", ...key.split("/")]) }, shortName(key)),
              ),
              h(RateCell, { row: stats }),
              h(NumericCell, { label: "Success", unit: " %" }, success(stats)),
              h(NumericCell, { label: "p99", unit: " ms" }, latency(stats.p99Ms)),
            ]),
          ),
        ),
  ]);
}

/** @param {{ namespace: string, name: string }} props */
function UnknownService({ namespace, name }) {
  return h("section", { class: "empty" }, [
    h("h1", {}, `There is no service ${shortName(`${namespace}/${name}`)}`),
    h("p", {}, "The service was never registered, or was removed after its last instance left."),
    h("p", {}, h("a", { href: addressOf(["services"]) }, "All services")),
  ]);
}
