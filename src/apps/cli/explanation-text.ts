import type {
  EndpointExplanation,
  EndpointListSource,
  ServiceExplanation,
} from "../../api/service-explanation.ts";
import { formatDuration } from "../../shared/core/duration-text.ts";
import { type Column, formatTable, printable } from "./table.ts";

type ExplanationColumn = Column<EndpointExplanation>;

const FIRST: readonly ExplanationColumn[] = [
  { title: "ID", text: ({ id }) => id },
  { title: "ADDRESS", text: ({ address }) => address },
  { title: "NEXT", text: nextText, isNumeric: true },
  { title: "STATE", text: ({ state }) => state },
  { title: "WEIGHT", text: ({ weight }) => String(weight), isNumeric: true },
  { title: "PRIORITY", text: ({ priority }) => String(priority), isNumeric: true },
];

const MEASURED: readonly ExplanationColumn[] = [
  { title: "IN FLIGHT", text: ({ measured }) => String(measured?.inFlight), isNumeric: true },
  { title: "RESPONSE", text: responseText },
  { title: "ITS REPORT", text: reportText },
];

const WEIGHT_SOURCE: ExplanationColumn = {
  title: "WEIGHT FROM",
  text: ({ weightWhy = "" }) => weightWhy,
};

const REASON: ExplanationColumn = { title: "WHY", text: reasonText };

export function explanationTable({ endpoints }: ServiceExplanation, hasColours: boolean): string {
  const isMeasured = endpoints.some(({ measured }) => measured !== null);
  const sources = endpoints.some(({ weightWhy }) => weightWhy) ? [WEIGHT_SOURCE] : [];
  const columns = [...FIRST, ...(isMeasured ? MEASURED : []), ...sources, REASON];
  return formatTable(columns, endpoints, hasColours);
}

export function explanationNotes(
  {
    service,
    policy,
    hashOn,
    session,
    list,
    endpoints,
    weights,
    failoverTargets,
  }: ServiceExplanation,
  { client, agent }: { readonly client?: string; readonly agent?: string },
): string[] {
  const by = hashOn === null ? policy : `${policy} of ${hashedText(hashOn)}`;
  const notes = [
    endpoints.length === 0 ? `${service} has no endpoints` : `${service} is balanced by ${by}`,
    `endpoints, states, weights and priorities: ${sourceText(list)}`,
    agent === undefined
      ? "this is what an agent with default settings does before its first request; --agent HOST:PORT asks a running one"
      : `requests in flight and times to the first byte: measured by the agent at ${agent}; reports: by the endpoints themselves`,
  ];
  if (failoverTargets !== undefined)
    notes.unshift(
      `with too few usable local instances, requests fail over to ${failoverTargets.join(", then ")}; NEXT covers only the requests that stay local`,
    );
  if (weights) notes.push(weights);
  if (client !== undefined) {
    const picked = endpoints.find(({ probability }) => probability === 1);
    notes.push(`${client} gets ${picked ? `${picked.id} at ${picked.address}` : "no endpoint"}`);
  } else if (hashOn !== null) {
    notes.push("each client stays at its endpoint: --client ADDRESS tells at which");
  }
  if (session !== null) {
    notes.push(
      `clients with a session (${session}) stay at their endpoint; this is where new ones go`,
    );
  }
  return notes.map(printable);
}

/** The callers of one service mostly report the same evidence. */
const MAX_MOVES_SHOWN = 3;

export function backupMoveNotes(
  { backupMoves = [] }: ServiceExplanation,
  { agent }: { readonly agent?: string },
): string[] {
  const notes = backupMoves
    .slice(0, MAX_MOVES_SHOWN)
    .flatMap(({ agentId, isAtBackup, left, returned }) => {
      const departure = `${agentId} began sending requests to ${left.to} ${formatDuration(left.ageMs)} ago${isAtBackup ? ", and has not returned" : ""}: ${left.evidence}`;
      if (returned === null) return [departure];
      const back = `${agentId} returned from a backup ${formatDuration(returned.ageMs)} ago: ${returned.evidence}`;
      return isAtBackup ? [back, departure] : [departure, back];
    });
  if (backupMoves.length > MAX_MOVES_SHOWN) {
    const count = backupMoves.filter(({ isAtBackup }) => isAtBackup).length;
    notes.push(
      `${backupMoves.length} callers report a move (still at a backup: ${count}); -o json lists them`,
    );
  }
  if (backupMoves.some(({ isAtBackup }) => isAtBackup))
    notes.push(
      "operations that work stay at the primaries, unless the evidence says that all requests follow",
      agent === undefined
        ? "the shares shown follow health checks alone, and omit the callers' own ejections"
        : "NEXT divides only this service's requests, and omits trials, operations that have moved alone, and a Route's subsets and fallbacks",
    );
  return notes.map(printable);
}

function nextText({ probability, reason }: EndpointExplanation): string {
  if (probability > 0 && probability < 0.01) return "<1 %";
  if (probability > 0.99 && probability < 1) return ">99 %";
  // An eligible but busy endpoint shows 0 %; an excluded endpoint shows no percentage.
  return probability === 0 && reason !== null ? "" : `${Math.round(probability * 100)} %`;
}

function reasonText({ reason, ejection }: EndpointExplanation): string {
  if (reason === null) return "";
  const age = ejection === null ? "" : `; ejected ${formatDuration(ejection.forMs)} ago`;
  return `${reason.why}${age}`;
}

function responseText({ measured }: EndpointExplanation): string {
  if (measured === null || measured.responseMs === null) return "";
  const { responseMs, responseAgeMs, successRate } = measured;
  const failed = successRate > 0.995 ? "" : `, ${Math.round((1 - successRate) * 100)} % fail`;
  return `${formatDuration(responseMs)}${failed}, ${formatDuration(responseAgeMs ?? 0)} ago`;
}

function reportText({ report }: EndpointExplanation): string {
  if (report === null) return "";
  const { inFlight, errorRate, ageMs, isUsed } = report;
  const failed = errorRate < 0.005 ? "" : `, ${Math.round(errorRate * 100)} % fail`;
  return `${Number(inFlight.toFixed(1))} in flight${failed}, ${formatDuration(ageMs)} ago${isUsed ? ", used" : ""}`;
}

function hashedText(hashOn: string): string {
  return hashOn === "ip" ? "the client's address" : `the ${hashOn.replace(":", " ")}`;
}

function sourceText({ source, replicaId, ageMs, problem }: EndpointListSource): string {
  const trouble = problem === "" ? "" : `; ${problem}`;
  const age = ageMs === null ? "" : formatDuration(ageMs);
  if (source === "disk") return `saved on disk${age && ` ${age} ago`}${trouble}`;
  return `from replica ${replicaId}${age && `, changed ${age} ago`}${trouble}`;
}
