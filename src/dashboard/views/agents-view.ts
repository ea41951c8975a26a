import { h } from "preact";
import {
  type AgentPageRow,
  agentStateLabel,
  agentSubject,
  type ClusterMemberRow,
  sortedAgents,
} from "../model/agents.ts";
import { formatCount, formatSeconds, NO_VALUE } from "../model/format-stats.ts";
import { callerProblems, instanceProblems } from "../model/reported.ts";
import { searchFor } from "../model/search.ts";
import { changeQuery } from "../navigation.ts";
import { usePolled } from "../polled.ts";
import { NumericCell, SearchField, StatusIcon, Table } from "./parts.ts";
import { ReportedProblems } from "./reported-problems.ts";
import { type SortableColumn, sortableTable } from "./sortable-table.ts";

const REFRESH_MS = 3_000;

const MAX_ROWS = 100;

const AGENT_COLUMNS: readonly SortableColumn<AgentPageRow>[] = [
  ["Agent", false, ({ id }) => id],
  ["Service or identity", false, (agent) => agentSubject(agent) || undefined],
  ["State", false, (agent) => agentStateLabel(agent).word],
  ["Watched services", true, ({ subscriptionCount }) => subscriptionCount],
  ["Zone", false, ({ locality }) => `${locality.region}/${locality.zone}`],
  ["Connected from", false, ({ peer }) => peer],
  ["Version", false, ({ softwareVersion }) => softwareVersion],
];

const REPLICA_TITLES = [
  ["Replica"],
  ["State"],
  ["Instances", true],
  ["Changes behind", true],
  ["Clock offset", true],
  ["Last heartbeat", true],
  ["Address"],
  ["Version"],
] as const;

export function AgentsView({ search }: { search: string }) {
  const { answer: agents, problem } = usePolled("agents", REFRESH_MS);
  const members = usePolled("members", REFRESH_MS).answer?.members;
  const reported = usePolled("reported", REFRESH_MS).answer;
  const late = agents?.filter((agent) => agentStateLabel(agent).urgency !== "fine").length ?? 0;
  const matches = searchFor(search);
  const shown = (agents ?? []).filter((agent) =>
    matches(
      agent.id,
      agentSubject(agent),
      agentStateLabel(agent).word,
      agent.peer,
      agent.softwareVersion,
    ),
  );
  return [
    h("div", { class: "bar" }, [
      h("h1", {}, "Agents"),
      agents &&
        h("p", { class: "summary" }, [
          h("span", {}, `${formatCount(agents.length, "agent")} on this replica`),
          h("span", {}, late === 0 ? "all up to date" : `${late} not up to date`),
        ]),
      h(SearchField, {
        id: "search",
        label: "Search",
        value: search,
        onChange: (q) => changeQuery({ q }),
      }),
    ]),
    problem?.status === 403 &&
      h("p", { class: "quiet" }, `You do not have permission to list agents: ${problem.message}`),
    reported &&
      h(ReportedProblems, {
        problems: [...callerProblems(reported), ...reported.instances.flatMap(instanceProblems)],
      }),
    members !== undefined && members.length > 0 && h(Replicas, { members }),
    agents?.length === 0 && h(NoAgents, {}),
    shown.length === 0 &&
      !!agents?.length &&
      h("p", { class: "quiet" }, `No agent matches “${search}”.`),
    shown.length > 0 &&
      sortableTable({
        label: "Agents",
        columns: AGENT_COLUMNS,
        kind: "agents",
        rows: sortedAgents(shown),
        limit: MAX_ROWS,
        row: (agent) => h(AgentRow, { key: `${agent.id} ${agent.peer}`, agent }),
      }),
  ];
}

function AgentRow({ agent }: { agent: AgentPageRow }) {
  const { id, isDataPlane, subscriptionCount, locality, peer, softwareVersion } = agent;
  const { urgency, word, why } = agentStateLabel(agent);
  const place = [locality.region, locality.zone].filter(Boolean).join("/");
  return h("tr", {}, [
    h("th", { scope: "row" }, [
      id,
      !isDataPlane && [" ", h("span", { class: "address" }, "observer only")],
    ]),
    h("td", { class: "subject", title: agent.identity }, agentSubject(agent) || NO_VALUE),
    h("td", { class: "state" }, [
      h(StatusIcon, { urgency }),
      word,
      why !== "" && [" ", h("span", { class: "why" }, why)],
    ]),
    h(NumericCell, { label: "Watched services" }, String(subscriptionCount)),
    h("td", {}, place || NO_VALUE),
    h("td", {}, peer),
    h("td", {}, softwareVersion),
  ]);
}

function Replicas({ members }: { members: readonly ClusterMemberRow[] }) {
  return h("section", { class: "replicas" }, [
    h("h2", {}, "Control plane replicas"),
    h(
      Table,
      { label: "Replicas", titles: REPLICA_TITLES, kind: "members" },
      members.map((member) => h(ReplicaRow, { key: member.id, member })),
    ),
  ]);
}

function ReplicaRow({ member }: { member: ClusterMemberRow }) {
  const { id, isSelf, state, instanceCount, lag, clockOffsetMs, silentMs } = member;
  const isWell = state === "alive";
  const ofOthers = (text: string) => (isSelf ? NO_VALUE : text);
  return h("tr", {}, [
    h("th", { scope: "row" }, [
      id,
      isSelf && [" ", h("span", { class: "address" }, "this replica")],
    ]),
    h("td", { class: "state" }, [h(StatusIcon, { urgency: isWell ? "fine" : "warning" }), state]),
    h(NumericCell, { label: "Instances" }, String(instanceCount)),
    h(NumericCell, { label: "Behind" }, ofOthers(String(lag))),
    h(NumericCell, { label: "Clock offset" }, ofOthers(`${clockOffsetMs.toFixed(0)} ms`)),
    h(NumericCell, { label: "Last heartbeat" }, ofOthers(`${formatSeconds(silentMs)} ago`)),
    h("td", {}, member.address || NO_VALUE),
    h("td", {}, member.softwareVersion),
  ]);
}

function NoAgents() {
  return h("section", { class: "empty" }, [
    h("h2", {}, "No agent is connected to this replica"),
    h("p", {}, "Run an agent next to each application to load-balance its requests:"),
    h("pre", {}, "weir agent --service orders --port 8080 -- COMMAND"),
  ]);
}
