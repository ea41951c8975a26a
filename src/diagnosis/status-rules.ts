import { formatCountOf } from "../shared/core/counted.ts";
import { type ServiceKey, splitServiceKey } from "../shared/core/names.ts";
import { type ClosedPort, SEVERAL_ADDRESSES_CHECK } from "../shared/core/status-report.ts";
import { OTHER_SERVICES_LABEL } from "../telemetry/core/unknown-services.ts";
import type { MeshFacts } from "./facts.ts";
import {
  abbreviateList,
  type DiagnosisRule,
  type RuleViolation,
  toSentence,
  violationIf,
  weirCommand,
} from "./rule.ts";
import { cliServiceName } from "./service-name.ts";

/** The rules about the status that agents report. */
export const STATUS_RULES: readonly DiagnosisRule[] = [
  {
    id: "upstream-closed",
    severity: "error",
    title: "A local port refuses connections because its TCP service has no healthy instance",
    why: "Applications cannot connect to the service, and their attempts appear in no traffic statistics.",
    raises: "service-without-endpoints",
    find: (facts) => findClosedPorts(facts, false),
  },
  {
    id: "service-port-closed",
    severity: "error",
    title: "A local port refuses connections although its TCP service has healthy instances",
    why: "Applications cannot connect. The upstream names a port or an instance that is unavailable, or another program has taken the local port.",
    alarm: { forMs: 60_000, isPaused: ({ server }) => server?.isSettled === false },
    find: (facts) => findClosedPorts(facts, true),
  },
  {
    id: "agent-cannot-save",
    severity: "warning",
    title: "An agent cannot save its endpoints file",
    why: "If the agent restarts while no replica is reachable, it has outdated endpoints or none, and its requests fail.",
    alarm: { forMs: 300_000 },
    find: ({ reported }) =>
      reported?.saveErrors.map(({ agentId, error }) => ({
        subject: `agent ${agentId}`,
        what: toSentence(error),
        fix: "weir agent --state-dir DIR ...    # or make the current state directory writable, and free disk space",
      })),
  },
  {
    id: "problems-omitted",
    severity: "warning",
    title: "Agents have more problems than their reports can list",
    why: "An agent reports 100 problems of each kind, and a replica lists 1,000. The other findings are incomplete.",
    find: ({ reported }) =>
      reported &&
      violationIf(reported.omittedCount > 0, () => ({
        subject: "status reports",
        what: `The number of problems that are not listed is ${reported.omittedCount}.`,
        fix: "weir check    # again, after fixing the listed problems",
      })),
  },
  {
    id: "unknown-name-called",
    severity: "info",
    title: "A name that no service has was called, but too rarely for an alarm",
    why: "The calls failed. Either the name or its namespace is wrong, or the service has not started.",
    find: (facts) =>
      facts.reported?.unknownNames
        .map(({ service, count, source }) => ({
          subject: subjectOf(service),
          what: `${formatCountOf(count, "call")} failed recently because no service has the name.${source && ` One caller is ${source}.`}`,
          fix: `${weirCommand(facts, "services")}    # correct the name at the caller, or start the service`,
        }))
        .filter(
          ({ subject }) =>
            !facts.alarms?.alarms.some(
              (alarm) =>
                alarm.rule === "service-unknown" && alarm.subject === subject && alarm.isPresent,
            ),
        ),
  },
  {
    id: SEVERAL_ADDRESSES_CHECK,
    severity: "info",
    title: "An instance's host name has several addresses",
    why: "Weir treats the name as one instance, so it does not balance requests across the addresses or check the health of each.",
    find: findSeveralAddresses,
  },
];

function findSeveralAddresses({ reported }: MeshFacts): RuleViolation[] | undefined {
  if (reported === undefined) return undefined;
  const found = reported.setupWarnings.filter(
    (warning) => warning.check === SEVERAL_ADDRESSES_CHECK,
  );
  return Array.from(
    Map.groupBy(found, ({ service }) => service),
    ([service, warnings]) => ({
      subject: subjectOf(service),
      what: `${toSentence(warnings[0]?.detail ?? "")} Reported by ${abbreviateList([...new Set(warnings.map(({ agentId }) => agentId))])}.`,
      fix: "weir agent --address IP ...    # register each address as an instance, unless the name belongs to a load balancer",
    }),
  );
}

/** @param isServiceUp selects the services that have a healthy instance, or the services that have none */
function findClosedPorts(facts: MeshFacts, isServiceUp: boolean): RuleViolation[] | undefined {
  const { reported, services } = facts;
  if (reported === undefined || services === undefined) return undefined;
  const closed = reported.closedPorts.filter((port) => port.isServiceUp === isServiceUp);
  if (closed.length === 0) return [];
  const byName = new Map(services.map((service) => [cliServiceName(service), service]));
  const groups = Map.groupBy(closed, ({ service }) => subjectOf(service));
  return [...groups].flatMap(([subject, ports]) => {
    const { healthyCount = 0, measured } = byName.get(subject) ?? {};
    // Reports arrive a second or two late, so the service may have recovered already.
    if (!isServiceUp && healthyCount > 0) return [];
    const places = ports.map(({ address, agentId }) => `${address} of agent ${agentId}`);
    return {
      subject,
      what: toSentence(`connections are refused at ${abbreviateList(places)}: ${ports[0]?.reason}`),
      fix: `${weirCommand(facts, `endpoints ${subject}`)}    # then start the missing instance, or correct the agent's upstream`,
      ...((measured?.isPlannedOutage || ports.every(awaitsDrained)) && { isMuted: true }),
    };
  });
}

/** Whether a port is closed because its upstream names one instance, which an operator has drained. */
function awaitsDrained({ isServiceUp, reason }: ClosedPort): boolean {
  return isServiceUp && reason.endsWith(" is draining");
}

function subjectOf(key: string): string {
  if (key === OTHER_SERVICES_LABEL) return key;
  const { namespace, service: name } = splitServiceKey(key as ServiceKey);
  return cliServiceName({ namespace, name });
}
