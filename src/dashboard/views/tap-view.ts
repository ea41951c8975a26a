import { h } from "preact";
import { useEffect, useState } from "preact/hooks";
import { serviceHref, type ViewAddress } from "../model/address.ts";
import { formatCount, formatLatency, NO_VALUE } from "../model/format-stats.ts";
import { shortServiceName } from "../model/mesh.ts";
import {
  appendTapBatch,
  EMPTY_TAP,
  filteredRows,
  formatRequestOutcome,
  type TapBatch,
  type TapFilter,
  type TapState,
  withFilterChanged,
} from "../model/tapped.ts";
import { formatMoment } from "../model/time-windows.ts";
import { changeQuery } from "../navigation.ts";
import { pollPage } from "../polled.ts";
import { NumericCell, StatusIcon, Table } from "./parts.ts";

const POLL_MS = 500;

const TITLES = [
  ["Time"],
  ["Status"],
  ["Request"],
  ["ms", true],
  ["Caller"],
  ["Instance"],
  ["Agent"],
  ["Notes"],
] as const;

type TapViewProps = { namespace: string; name: string; query: ViewAddress["query"] };

export function TapView({ namespace, name, query }: TapViewProps) {
  const { only = "", agent = "" } = query;
  const [isPaused, setPaused] = useState(false);
  const filter = { onlyFailed: only === "failed", agent };
  const { tapped, problem } = useTap(namespace, name, filter, isPaused);
  const rows = filteredRows(tapped, filter);
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, [
        h(
          "a",
          { class: "parent", href: serviceHref({ namespace, name }) },
          shortServiceName(`${namespace}/${name}`),
        ),
        h("span", { class: "parent", "aria-hidden": "true" }, " / "),
        "Live requests",
      ]),
      h("div", { class: "filters" }, [
        h("label", { class: "check" }, [
          h("input", {
            type: "checkbox",
            checked: only === "failed",
            onChange: () => changeQuery({ only: only === "failed" ? "" : "failed" }),
          }),
          "Only failed",
        ]),
        h(AgentChoice, {
          agent,
          ids: tapped.knownAgentIds,
          choose: (agent) => changeQuery({ agent }),
        }),
        h(
          "button",
          { type: "button", onClick: () => setPaused(!isPaused) },
          isPaused ? "Resume" : "Pause",
        ),
      ]),
    ]),
    h(Coverage, { tapped: { ...tapped, rows }, problem, isPaused }),
    rows.length > 0 &&
      h(
        Table,
        { label: "Live requests", titles: TITLES, kind: "requests" },
        rows.map((row) => h(Row, { key: row.number, row })),
      ),
  ];
}

/** Polls a tap and collects its requests. */
function useTap(namespace: string, service: string, filter: TapFilter, isPaused: boolean) {
  const [state, setState] = useState({
    filter,
    tapped: EMPTY_TAP,
    problem: undefined as string | undefined,
  });
  useEffect(() => {
    if (isPaused) return;
    const query = new URLSearchParams({ namespace, service, agent: filter.agent });
    if (filter.onlyFailed) query.set("failed", "");
    const gone = new AbortController();
    // The id uses `Math.random`, because `crypto.randomUUID` needs HTTPS.
    const path = `tap?${query}&id=page-${Math.random().toString(36).slice(2)}`;
    void pollPage(path, POLL_MS, gone.signal, (answer, refusal) => {
      const batch = answer as TapBatch | undefined;
      // Polling stops after a 403, because each further poll would add a denial to the audit log.
      if (refusal?.status === 403) gone.abort();
      setState((former) => {
        const tapped =
          former.filter === filter
            ? former.tapped
            : withFilterChanged(former.tapped, former.filter, filter, Date.now());
        const problem = refusal?.message;
        return {
          filter,
          tapped: batch ? appendTapBatch(tapped, batch, Date.now()) : tapped,
          problem,
        };
      });
    });
    return () => gone.abort();
  }, [filter.agent, filter.onlyFailed, isPaused]);
  return state;
}

type AgentChoiceProps = { agent: string; ids: readonly string[]; choose: (agent: string) => void };

function AgentChoice({ agent, ids, choose }: AgentChoiceProps) {
  const options = [...new Set(["", agent, ...ids])].sort();
  return h(
    "select",
    {
      "aria-label": "Agent",
      value: agent,
      onChange: ({ currentTarget }: { currentTarget: HTMLSelectElement }) =>
        choose(currentTarget.value),
    },
    options.map((id) => h("option", { key: id, value: id }, id || "All agents")),
  );
}

type CoverageProps = { tapped: TapState; problem: string | undefined; isPaused: boolean };

function Coverage({ tapped, problem, isPaused }: CoverageProps) {
  const warnings = problem === undefined ? tapped.gaps : [`Cannot show live requests: ${problem}`];
  return h("div", { class: "coverage" }, [
    problem === undefined && h("p", { class: "quiet" }, summaryOf(tapped, isPaused)),
    h(
      "div",
      { role: "status" },
      warnings.map((text) => h("p", { key: text }, [h(StatusIcon, { urgency: "warning" }), text])),
    ),
  ]);
}

function summaryOf(
  { agentIds, rows, leftOut, atMs, missedUntilMs }: TapState,
  isPaused: boolean,
): string {
  if (isPaused) return "Paused: requests are not recorded.";
  if (atMs === undefined) return "Connecting to the agents…";
  return [
    agentIds.length === 0
      ? "No reachable agent calls or serves this service."
      : `Tapping ${formatCount(agentIds.length, "agent")}.`,
    rows.length === 0 && "No requests yet.",
    leftOut > 0 && `${formatCount(leftOut, "more request")} arrived too quickly to be shown.`,
    missedUntilMs !== undefined && `Requests before ${formatMoment(missedUntilMs)} may be missing.`,
  ]
    .filter(Boolean)
    .join(" ");
}

function Row({ row }: { row: TapState["rows"][number] }) {
  const { atMs, isFailed, status, method, path, durationMs, endpoint, agent, direction } = row;
  return h("tr", {}, [
    h(
      "td",
      { class: "time" },
      h("time", { dateTime: new Date(atMs).toISOString() }, formatMoment(atMs)),
    ),
    h("td", { class: "state" }, [
      h(StatusIcon, { urgency: isFailed ? "error" : "fine" }),
      row.grpcCode ?? (status || NO_VALUE),
      isFailed && " failed",
    ]),
    h("td", { class: "request" }, h("code", {}, `${method} ${path}`)),
    h(NumericCell, { label: "Duration", unit: " ms" }, formatLatency(durationMs)),
    h("td", {}, shortServiceName(row.caller ?? NO_VALUE)),
    h("td", {}, endpoint || NO_VALUE),
    h("td", {}, `${agent} (${direction})`),
    h("td", {}, formatRequestOutcome(row)),
  ]);
}
