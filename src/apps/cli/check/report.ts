import type { Finding } from "../../../api/finding.ts";
import type { DiagnosisResults, Severity } from "../../../diagnosis/rule.ts";
import { formatCountOf } from "../../../shared/core/counted.ts";
import { formatDuration } from "../../../shared/core/duration-text.ts";
import { printable, styleForTerminal } from "../table.ts";
import type { CheckFacts } from "./facts.ts";

const COLOURS = { error: "red", warning: "yellow", info: "green" } as const;

export function countBySeverity(findings: readonly Finding[]): Record<Severity, number> {
  const counts = { error: 0, warning: 0, info: 0 };
  for (const { severity } of findings) counts[severity] += 1;
  return counts;
}

export function checkReportText(
  facts: CheckFacts,
  verdicts: DiagnosisResults,
  hasColours: boolean,
): string {
  const { findings, checked, notChecked } = verdicts;
  const counts = countBySeverity(findings);
  return [
    ...lookedAt(facts),
    ...findings.flatMap((finding) => inWords(finding, hasColours)),
    "",
    findings.length === 0
      ? "No problems found."
      : `Found ${formatCountOf(counts.error, "error")}, ${formatCountOf(counts.warning, "warning")}, ${formatCountOf(counts.info, "note")}.`,
    `Checked for ${checked.length} kinds of problem${skipped(notChecked)}.`,
    "",
  ].join("\n");
}

/** The maximum number of skipped rule ids to print, so that they fit on one line. */
const MAX_NAMED = 8;

/** Describes the rules that were skipped for lack of data, such as certificate rules without TLS. */
function skipped(ids: readonly string[]): string {
  if (ids.length === 0) return "";
  const which = ids.length > MAX_NAMED ? "-o json lists them" : ids.join(", ");
  return `; skipped ${ids.length} for lack of data (${which})`;
}

function inWords(
  { id, severity, subject, what, why, fix, affects = [], causedBy }: Finding,
  hasColours: boolean,
): string[] {
  const mark = severity === "info" ? "NOTE" : severity.toUpperCase();
  const head = printable(`${mark.padEnd(8)}${subject}: ${what}`);
  const lines = [
    `${hasColours ? styleForTerminal(COLOURS[severity], head) : head} [${id}]`,
    printable(`  why   ${why}`),
    printable(`  fix   ${fix}`),
  ];
  // An effect on another subject needs no advice, because the repair of its cause ends it.
  if (causedBy !== undefined) return causedBy.subject === subject ? lines : lines.slice(0, 1);
  return [
    "",
    ...lines,
    ...(affects.length > 0 ? [printable(`  also  affects ${affects.join(", ")}`)] : []),
  ];
}

/**
 * Lists which components the check did and did not reach, so that a report without findings is not mistaken for
 * success.
 */
function lookedAt(facts: CheckFacts): string[] {
  const { target, server, cluster, diagnosis, agent, clock } = facts;
  const plane =
    server === undefined
      ? `${target.address}: no usable response`
      : `${target.address}: replica ${server.replicaId}, Weir ${server.softwareVersion}, up ${formatDuration(server.uptimeMs)}`;
  const lines = [`control plane  ${plane}`];
  if (cluster !== undefined && cluster.members.length > 0) {
    lines.push(`cluster        ${clusterLine(cluster)}`);
  }
  if (diagnosis !== undefined) {
    const { serviceCount, instanceCount, agentCount, omittedCount } = diagnosis;
    const note = omittedCount ? `; ${omittedCount} less urgent findings are not listed` : "";
    lines.push(
      `mesh           ${formatCountOf(serviceCount, "service")} with ${formatCountOf(instanceCount, "instance")}, ${formatCountOf(agentCount, "agent")}${note}`,
    );
  }
  if (clock !== undefined) {
    lines.push(`clock          ${formatDuration(Math.abs(clock.offsetMs))} apart`);
  }
  lines.push(`transport      ${target.usesTls ? "TLS" : "plaintext"}`);
  if (agent !== undefined) lines.push(`agent          ${agentLine(agent)}`);
  if (facts.otherAgents?.length)
    lines.push(
      `other agents   ${facts.otherAgents.join(", ")}: not checked; select an agent with --agent`,
    );
  if (facts.kubernetes !== undefined) {
    const { server: url, accounts = [] } = facts.kubernetes;
    const names = new Set(accounts.map(({ namespace, name }) => `${namespace}/${name}`));
    lines.push(
      `kubernetes     ${url}: checked the permissions of ${[...names].join(", ") || "no service account"}`,
    );
  }
  return lines.map(printable);
}

function clusterLine({ name, members, bus, isSynced }: NonNullable<CheckFacts["cluster"]>): string {
  const replicas = members.map(({ id, state }) => (state === "alive" ? id : `${id} (${state})`));
  const state = isSynced ? "in sync" : "not in sync";
  return `${name}: ${replicas.join(", ")}; ${state}; NATS ${bus?.server || "never reached"}`;
}

function agentLine({ address, port, pages }: NonNullable<CheckFacts["agent"]>): string {
  if (pages !== undefined) {
    return `${address}: ${pages.id}, Weir ${pages.version}, ${pages.isReady ? "ready" : "not ready"}`;
  }
  return port.kind === "closed"
    ? `none at ${address}; select an agent with --agent HOST:PORT`
    : `could not be checked at ${address}: ${port.detail}`;
}

/** Within an API version, fields may be added but never changed or removed. */
export function checkReportJson(
  facts: CheckFacts,
  { findings, checked, notChecked }: DiagnosisResults,
  exitCode: number,
): object {
  const { error, warning, info } = countBySeverity(findings);
  return {
    server: facts.target.address,
    agent: facts.agent?.pages === undefined ? null : facts.agent.address,
    otherAgents: facts.otherAgents ?? [],
    checkedAt: new Date(facts.wallMs).toISOString(),
    findings: findings.map(({ id, severity, subject, what, why, fix, affects, causedBy }) => ({
      id,
      severity,
      subject,
      what,
      why,
      fix,
      affects: affects ?? [],
      causedBy: causedBy ?? null,
    })),
    summary: { errors: error, warnings: warning, infos: info, checked, notChecked },
    exitCode,
  };
}
