import { h } from "preact";
import { useEffect, useMemo, useState } from "preact/hooks";
import { type Address, addressOf, serviceAddress } from "../model/address.ts";
import { counted, latency, NONE } from "../model/format-stats.ts";
import { shortName } from "../model/mesh.ts";
import { type Batch, NO_REQUESTS, notesOf, type Tapped, withBatch } from "../model/tapped.ts";
import { poll } from "../polled.ts";
import { Mark, NumericCell, replaceAddress, Table } from "./parts.ts";

const POLL_MS = 500;

const TITLES = [
  ["Time"],
  ["Status"],
  ["Request"],
  ["ms", true],
  ["Instance"],
  ["Agent"],
  ["Notes"],
] as const;

interface TapViewProps {
  readonly namespace: string;
  readonly name: string;
  readonly query: Address["query"];
}

/** The requests to one service as they pass the agents, newest first. */
export function TapView({ namespace, name, query }: TapViewProps) {
  const { only = "", agent = "" } = query;
  const [isPaused, setPaused] = useState(false);
  const filter = new URLSearchParams({ namespace, service: name, agent });
  if (only === "failed") filter.set("failed", "");
  const { tapped, problem } = useTap(filter.toString(), isPaused);
  const choose = (change: Record<string, string>) =>
    replaceAddress(
      addressOf(["services", namespace, name, "requests"], { only, agent, ...change }),
    );
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, [
        h(
          "a",
          { class: "parent", href: serviceAddress({ namespace, name }) },
          shortName(`${namespace}/${name}`),
        ),
        h("span", { class: "parent", "aria-hidden": "true" }, " / "),
        "Live requests",
      ]),
      h("div", { class: "filters" }, [
        h("label", { class: "check" }, [
          h("input", {
            type: "checkbox",
            checked: only === "failed",
            onChange: () => choose({ only: only === "failed" ? "" : "failed" }),
          }),
          "Only failed",
        ]),
        h(AgentChoice, { agent, ids: tapped.agentIds, choose: (agent) => choose({ agent }) }),
        h(
          "button",
          { type: "button", onClick: () => setPaused(!isPaused) },
          isPaused ? "Resume" : "Pause",
        ),
      ]),
    ]),
    h(Coverage, { tapped, problem, isPaused }),
    tapped.rows.length > 0 &&
      h(
        Table,
        { label: "Live requests", titles: TITLES, kind: "requests" },
        tapped.rows.map((row) => h(Row, { key: row.number, row })),
      ),
  ];
}

/** @param filter another one starts an empty list */
function useTap(filter: string, isPaused: boolean) {
  const empty = useMemo(
    () => ({ filter, tapped: NO_REQUESTS, problem: undefined as string | undefined }),
    [filter],
  );
  const [state, setState] = useState(empty);
  useEffect(() => {
    if (isPaused) return;
    const gone = new AbortController();
    // `crypto.randomUUID` needs HTTPS.
    const path = `tap?${filter}&id=page-${Math.random().toString(36).slice(2)}`;
    void poll(path, POLL_MS, gone.signal, (answer, refusal) => {
      const batch = answer as Batch | undefined;
      // Each further look would be another refusal in the audit log.
      if (refusal?.status === 403) gone.abort();
      setState((former) => {
        const { tapped } = former.filter === filter ? former : empty;
        const problem = refusal?.message;
        return { filter, tapped: batch ? withBatch(tapped, batch, Date.now()) : tapped, problem };
      });
    });
    return () => gone.abort();
  }, [filter, isPaused]);
  return state.filter === filter ? state : empty;
}

interface AgentChoiceProps {
  readonly agent: string;
  readonly ids: readonly string[];
  readonly choose: (agent: string) => void;
}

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

interface CoverageProps {
  readonly tapped: Tapped;
  readonly problem: string | undefined;
  readonly isPaused: boolean;
}

/** Whose requests are shown, and whose are not. */
function Coverage({ tapped, problem, isPaused }: CoverageProps) {
  const warnings = problem === undefined ? tapped.gaps : [`Cannot show live requests: ${problem}`];
  return h("div", { class: "coverage" }, [
    problem === undefined && h("p", { class: "quiet" }, summaryOf(tapped, isPaused)),
    h(
      "div",
      { role: "status" },
      warnings.map((text) => h("p", { key: text }, [h(Mark, { urgency: "warning" }), text])),
    ),
  ]);
}

function summaryOf(
  { agentIds, rows, leftOut, atMs, missedUntilMs }: Tapped,
  isPaused: boolean,
): string {
  if (isPaused) return "Paused: requests are not recorded.";
  if (atMs === undefined) return "Connecting to the agents…";
  return [
    agentIds.length === 0
      ? "No reachable agent calls or serves this service."
      : `Tapping ${counted(agentIds.length, "agent")}.`,
    rows.length === 0 && "No requests yet.",
    leftOut > 0 && `${counted(leftOut, "more request")} arrived too quickly to be shown.`,
    missedUntilMs !== undefined && `Requests before ${timeOf(missedUntilMs)} may be missing.`,
  ]
    .filter(Boolean)
    .join(" ");
}

function Row({ row }: { row: Tapped["rows"][number] }) {
  const { atMs, isFailed, status, method, path, durationMs, endpoint, agent, direction } = row;
  return h("tr", {}, [
    h("td", { class: "time" }, h("time", { dateTime: new Date(atMs).toISOString() }, timeOf(atMs))),
    h("td", { class: "state" }, [
      h(Mark, { urgency: isFailed ? "error" : "fine" }),
      status || NONE,
      isFailed && " failed",
    ]),
    h("td", { class: "request" }, h("code", {}, `${method} ${path}`)),
    h(NumericCell, { label: "Duration", unit: " ms" }, latency(durationMs)),
    h("td", {}, endpoint || NONE),
    h("td", {}, `${agent} (${direction})`),
    h("td", {}, notesOf(row)),
  ]);
}

function timeOf(atMs: number): string {
  return new Date(atMs).toLocaleTimeString("en-GB");
}
