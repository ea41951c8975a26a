/** The rules for causes that no threshold of a single service reveals. */
import { formatCountOf } from "../shared/core/counted.ts";
import type { CallFault } from "../telemetry/core/health/traffic-breakdown.ts";
import type { MeshFacts } from "./facts.ts";
import {
  hasProblem,
  machineSubject,
  type OwnProblem,
  pathSubject,
  type ServiceVerdict,
} from "./incidents/causes.ts";
import { type Counts, shareOf, staysEjected, sumOf } from "./incidents/comparison.ts";
import type { Culprits } from "./incidents/culprits.ts";
import { circumstancesText, culpritNames, explainProblem } from "./incidents/explanation.ts";
import type { FailingMachine } from "./incidents/network.ts";
import type { FailingPath } from "./incidents/paths.ts";
import {
  abbreviateList,
  type DiagnosisRule,
  ONLY_AS_CAUSE,
  type RuleViolation,
  toSentence,
  violationIf,
  weirCommand,
} from "./rule.ts";

/** One failure has this weight for 20 s. */
const RECENT_FAILURE_WEIGHT = 0.5;

const HARM_TEXTS: Readonly<Record<CallFault, string>> = {
  errors: "Some requests to the service fail",
  lost: "Some requests to the service get no response",
  refused: "The mesh refuses some requests to the service",
  rejected: "The service has begun to answer with client errors",
  delayed: "The service responds much more slowly than usual",
  slow: "Some requests to the service are slow",
  unanswered: "The service no longer replies on its connections",
};

/** Builds a check of the services whose problem starts with themselves, and that no other rule reports. */
function ofUnreported(
  find: (
    own: OwnProblem,
    verdict: ServiceVerdict,
    facts: MeshFacts,
  ) => Omit<RuleViolation, "subject"> | undefined,
): DiagnosisRule["find"] {
  return (facts) =>
    facts.causes &&
    [...facts.causes.services].flatMap(([subject, verdict]) => {
      const found =
        verdict.own && !hasProblem(verdict.service) && find(verdict.own, verdict, facts);
      return found ? { subject, ...found } : [];
    });
}

export const CAUSE_RULES: readonly DiagnosisRule[] = [
  {
    id: "machine-failing",
    severity: "warning",
    title: "The instances of several services fail on one machine",
    why: "The machine is down, overloaded or cut off. Its services have lost capacity, and fail if they have no instance elsewhere.",
    alarm: { forMs: 60_000, isPaused: ({ server }) => server?.isSettled === false },
    find: ({ causes }) =>
      causes?.machines.map((one) => ({
        subject: machineSubject(one),
        what: machineText(one),
        fix: `ping ${one.machine}    # then check the machine's power, load and network. To take it out of service: weir maintenance start ${one.machine}`,
      })),
  },
  {
    id: "network-path-failing",
    severity: "warning",
    title: "Calls between two machines are delayed or lost, although both machines work",
    why: "The network between the machines loses packets or blocks connections. Requests that cross it are slow or fail.",
    alarm: { forMs: 300_000 },
    find: ({ causes }) =>
      causes?.paths.map((path) => {
        const {
          machines: [a, b],
          others,
        } = path;
        const more = others ? ` Paths to ${abbreviateList(others)} are affected too.` : "";
        return {
          subject: pathSubject(path),
          what: pathText(path) + more,
          fix: `ping -c 50 ${b}    # on ${a}, to measure the packet loss. Then check the links and firewalls between the two machines`,
        };
      }),
  },
  {
    id: "instance-failing",
    severity: "warning",
    title: "An instance counts as healthy, but its callers see it fail, hang or respond slowly",
    why: "Retries and ejections hide most of the fault, but the instance still receives some requests, and the others carry its load.",
    alarm: { forMs: ONLY_AS_CAUSE },
    find: ofUnreported((own, { service }, facts) => {
      const culprits = failingInstances(own);
      if (culprits === undefined) return undefined;
      const [first] = culprits.instances;
      return {
        what: instancesText(culprits) + circumstancesText(own),
        fix: culprits.isNarrow
          ? `${weirCommand(facts, `drain ${service.name} ${first?.id}`)}    # then read its log, and restart or replace it`
          : `${weirCommand(facts, `tap ${service.name}`)}    # shows the failing requests. Then read the logs of the instances`,
      };
    }),
  },
  {
    id: "dependency-failing",
    severity: "warning",
    title: "A service stays within its own thresholds, but makes its callers fail",
    why: "A caller needs several calls for one request, or has a short timeout, so a small fault becomes a large one.",
    alarm: { forMs: ONLY_AS_CAUSE },
    find: ofUnreported((own, { service }, facts) => {
      if (own.harm === undefined || failingInstances(own) !== undefined) return undefined;
      const { example, ...counts } = service.calls[own.harm];
      const figures = own.harm === "unanswered" || counts.bad === 0 ? "" : countsText(counts);
      const details = [figures, example && `latest: ${example}`].filter(Boolean).join("; ");
      return {
        what: `${HARM_TEXTS[own.harm]}${details && ` (${details})`}.${explainProblem(facts, service.name)}`,
        fix: weirCommand(facts, `stat ${service.name}`),
      };
    }),
  },
  {
    id: "some-requests-fail",
    severity: "info",
    title: "Requests have just failed, but too few for another finding",
    why: "The failures may be a brief fault, or the start of a larger one.",
    find: (facts) => {
      if (facts.causes === undefined) return undefined;
      const names = [...facts.causes.services.values()]
        .filter(({ service }) => !hasProblem(service) && !service.incidents.refused)
        .map(({ service: { name, calls } }) => ({
          name,
          weight: calls.errors.weight + calls.lost.weight + calls.refused.weight,
        }))
        .filter(({ weight }) => weight >= RECENT_FAILURE_WEIGHT)
        .sort((a, b) => b.weight - a.weight)
        .map(({ name }) => name);
      return violationIf(names.length > 0, () => ({
        subject: "recent requests",
        what: `Some recent requests to ${abbreviateList(names)} failed, were refused or were abandoned.`,
        fix: weirCommand(facts, `stat ${names[0]}`),
      }));
    },
  },
];

/** Returns the culprits that are in service. Other rules report unhealthy instances, and a drain excuses its own. */
function failingInstances({ culprits }: OwnProblem): Culprits | undefined {
  // If all instances are slower than usual, the requests have probably changed.
  if (culprits === undefined || (culprits.symptom === "delayed" && !culprits.isNarrow))
    return undefined;
  const instances = culprits.instances.filter(({ state }) => state === "serving");
  return instances.length === 0 ? undefined : { ...culprits, instances };
}

function instancesText(culprits: Culprits): string {
  const { instances, symptom, doOthersWork } = culprits;
  const counts = sumOf(instances.map((one) => one[symptom]));
  const names =
    culprits.isNarrow || culprits.isAlone ? culpritNames(culprits) : "the service's instances";
  const others = doOthersWork ? " The other instances work." : "";
  if (symptom === "delayed")
    return `Responses from ${names} take much longer than usual (${countsText(counts)}).${others}`;
  const cause = instances.find((one) => one.cause !== "")?.cause;
  const details = [counts.bad > 0 && countsText(counts), cause && `latest: ${cause}`]
    .filter(Boolean)
    .join("; ");
  const ejected = instances.some(staysEjected) ? ", and callers avoid it" : "";
  return (
    toSentence(
      `attempts at ${names} fail or get no response${details && ` (${details})`}${culprits.isNarrow && instances.length === 1 ? ejected : ""}`,
    ) + others
  );
}

function pathText({ machines: [a, b], counts, sign }: FailingPath): string {
  if (sign === "packets")
    return `Packets between the machines ${a} and ${b} are lost (${countsText(counts)}).`;
  const seen = sign === "ejection" ? "keep failing" : `are delayed or lost (${countsText(counts)})`;
  return `Calls between the machines ${a} and ${b} ${seen}, and the evidence points to neither machine alone.`;
}

function machineText({
  machine,
  instanceCount,
  silentCount,
  services,
  peers,
}: FailingMachine): string {
  if (instanceCount === 0)
    return `Calls between ${machine} and each of the machines ${abbreviateList(peers)} are delayed or lost.`;
  const count = `${formatCountOf(instanceCount, "instance")} of ${formatCountOf(services.length, "service")}`;
  return silentCount * 2 >= instanceCount
    ? `${count} on the machine ${machine} have stopped sending heartbeats.`
    : `${count} on the machine ${machine} are failing.`;
}

function countsText(counts: Counts): string {
  return `${Math.round(100 * shareOf(counts))} % of the latest ${Math.round(counts.total)}`;
}
