import { h } from "preact";
import { formatLatency, formatRate, formatSuccess } from "../model/format-stats.ts";
import type { AdminPageBodies } from "../model/mesh.ts";
import { formatDuration, formatMoment } from "../model/time-windows.ts";
import { usePolled } from "../polled.ts";
import { NumericCell, StatusIcon, Table, TrafficHeading, withCode } from "./parts.ts";

const REFRESH_MS = 2_000;

const ROUTE_TITLES = [
  ["Rule"],
  ["Backend"],
  ["Requests/s", true],
  ["Success %", true],
  ["Mean ms", true],
] as const;

const VERSION_TITLES = [
  ["Version"],
  ["Requests", true],
  ["Failed", true],
  ["p50 ms", true],
  ["p90 ms", true],
] as const;

type Page = AdminPageBodies["routes?"];

export function RoutesSection({ query }: { query: string }) {
  const {
    rollout,
    routes = [],
    moreCount = 0,
  } = usePolled("routes?", REFRESH_MS, query).answer ?? {};
  return [
    rollout && h(Rollout, { rollout }),
    routes.length > 0 &&
      h("section", { class: "routes" }, [
        h(TrafficHeading, { title: "Routes" }),
        h(
          Table,
          { label: "Routes", titles: ROUTE_TITLES, kind: "neighbours" },
          routes.map(({ rule, backend, ...stats }) =>
            h("tr", { key: `${rule} ${backend}` }, [
              h("th", { scope: "row" }, rule),
              h("td", {}, backend),
              h(NumericCell, { label: "Requests", unit: "/s" }, formatRate(stats.perSecond)),
              h(NumericCell, { label: "Success", unit: " %" }, formatSuccess(stats)),
              h(NumericCell, { label: "Mean", unit: " ms" }, formatLatency(stats.meanMs)),
            ]),
          ),
        ),
        moreCount > 0 &&
          h("p", { class: "quiet" }, `Rows with less traffic that are not shown: ${moreCount}.`),
      ]),
  ];
}

function ago(atMs: number): string {
  return `${formatDuration(Date.now() - atMs)} ago, at ${formatMoment(atMs)}`;
}

function Rollout({ rollout }: { rollout: NonNullable<Page["rollout"]> }) {
  const { to, state, detail, steps, step, waitsFor, isStalled, isOver, exceptions } = rollout;
  const percent = rollout.servedPercent ?? rollout.percent;
  // At 100 %, the old version gets no requests, so the server compares with its earlier figures.
  const old = (steps[step] ?? 0) < 100 ? "Old, in this step" : "Old, in the earlier steps";
  const versions = Object.entries({
    "New, in this step": rollout.newVersion,
    [old]: rollout.oldVersion,
  });
  const isTrouble =
    isStalled || state === "rolled-back" || state === "failing" || percent > rollout.percent;
  return h("section", { class: "routes" }, [
    h("h2", {}, ["Rollout to ", h("code", {}, to)]),
    h("p", {}, [
      isTrouble && h(StatusIcon, { urgency: "warning" }),
      h("strong", {}, state.replaceAll("-", " ")),
      withCode(`: ${detail}.`),
    ]),
    h("p", {}, [
      h("progress", { max: 100, value: percent, "aria-label": "Traffic share of the new version" }),
      ` ${percent} %, ${isOver ? "finished at" : "at"} step ${step + 1} of ${steps.length} (${steps.join(", ")} %)`,
    ]),
    h(
      "p",
      { class: "quiet" },
      `Started ${ago(rollout.startedAtMs)}. Last changed ${ago(rollout.changedAtMs)}.`,
    ),
    exceptions.map((line) =>
      h("p", { key: line }, [h(StatusIcon, { urgency: "warning" }), withCode(line)]),
    ),
    waitsFor.map((line) => h("p", { key: line, class: "quiet" }, `Waiting for ${line}.`)),
    versions.some(([, stats]) => stats?.requests) &&
      h(
        Table,
        { label: "Requests by version", titles: VERSION_TITLES, kind: "neighbours" },
        versions.map(([name, stats]) =>
          h("tr", { key: name }, [
            h("th", { scope: "row" }, name),
            h(NumericCell, { label: "Requests" }, stats?.requests),
            h(NumericCell, { label: "Failed" }, stats?.failed),
            h(NumericCell, { label: "p50", unit: " ms" }, formatLatency(stats?.p50Ms || null)),
            h(NumericCell, { label: "p90", unit: " ms" }, formatLatency(stats?.p90Ms || null)),
          ]),
        ),
      ),
  ]);
}
