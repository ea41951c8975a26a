import { formatCountOf } from "../shared/core/counted.ts";
import { formatDuration } from "../shared/core/duration-text.ts";
import { MIN_FAILURES } from "../telemetry/core/health/failure-evidence.ts";
import type {
  TrafficIncident,
  TrafficThresholds,
} from "../telemetry/core/health/service-health.ts";
import type { ServiceMeasurements } from "./facts.ts";
import { explainByResource, explainProblem, roughDuration } from "./incidents/explanation.ts";
import { abbreviateList, type DiagnosisRule, type RuleViolation, weirCommand } from "./rule.ts";
import { cliServiceName } from "./service-name.ts";
import { perServiceCheck } from "./service-rules.ts";

const DEFAULTS: TrafficThresholds = {
  failed: 5,
  refused: 10,
  abandoned: 10,
  broken: 10,
  slow: 2_000,
};

/** After this long without a failure, a finding explains why it is still reported. */
const EXPLAIN_AFTER_MS = 20_000;

/** @param configured returns the threshold that the operator has set for a rule */
export function trafficThresholds(
  configured: (ruleId: string) => number | undefined = () => undefined,
): TrafficThresholds {
  return {
    failed: configured("service-errors") ?? DEFAULTS.failed,
    refused: configured("service-refused") ?? DEFAULTS.refused,
    abandoned: configured("service-abandoned") ?? DEFAULTS.abandoned,
    broken: configured("service-drops-connections") ?? DEFAULTS.broken,
    slow: configured("service-slow") ?? DEFAULTS.slow,
  };
}

type Description = Pick<RuleViolation, "what" | "evidence" | "isMuted">;

type Measured = Pick<ServiceMeasurements, "incidents"> &
  Partial<Pick<ServiceMeasurements, "usableCount" | "hasFailingCallers">>;

/** @param isOfRefusals whether the mesh's own rules are the cause. These also apply to names that only a Route defines. */
function ofTraffic(
  find: (measured: Measured, limit: number) => Description | undefined,
  isOfRefusals = false,
): DiagnosisRule["find"] {
  return (facts, limit) => {
    const check = (subject: string, measured: Measured | undefined): RuleViolation[] => {
      const found = measured && find(measured, limit);
      if (found === undefined) return [];
      const { durationMs = 0, sinceLastFailureMs = 0 } = found.evidence ?? {};
      const explanation = isOfRefusals
        ? explainByResource(facts, subject, durationMs + sinceLastFailureMs)
        : explainProblem(facts, subject);
      return [
        {
          ...found,
          subject,
          what: found.what + explanation,
          fix: weirCommand(facts, `stat ${subject}`),
        },
      ];
    };
    const others = (facts.routedOnly ?? []).filter(({ isExternal }) => isExternal || isOfRefusals);
    const registered = perServiceCheck((one) => check(cliServiceName(one), one.measured))(
      facts,
      limit,
    );
    return registered?.concat(others.flatMap((one) => check(one.name, one)));
  };
}

export const TRAFFIC_RULES: readonly DiagnosisRule[] = [
  {
    id: "service-errors",
    severity: "error",
    title: "Too many requests to a service fail",
    why: "Clients of the service receive errors even after retries.",
    alarm: { forMs: 60_000, limit: DEFAULTS.failed, limitName: "percent" },
    find: ofTraffic(({ incidents, usableCount, hasFailingCallers }) => {
      const found = describe(incidents.failed, "request", "failed");
      if (found === undefined || usableCount !== 0) return found;
      // A service without usable instances has its own alarm, but its errors have not ended.
      return hasFailingCallers ? { ...found, isMuted: true } : undefined;
    }),
  },
  {
    id: "service-route-fails",
    severity: "error",
    title: "A Route sends requests to a service, a subset or a port that does not exist",
    why: "Requests routed to the missing destination fail with 503, because their rule has no fallback that applies.",
    alarm: { forMs: 30_000 },
    find: (facts) =>
      (facts.failingRoutes ?? []).map(({ name, problems }) => ({
        subject: name,
        what: `In the service's Route, ${abbreviateList(problems)}.${explainByResource(facts, name)}`,
        fix: `${weirCommand(facts, `get route ${name}`)}    # correct the Route, or start instances that match it`,
      })),
  },
  {
    id: "service-refused",
    severity: "error",
    title: "The mesh rejects too many requests to a service",
    why: "An access rule, a limit or a route rule rejects the requests before they reach the service.",
    alarm: { forMs: 60_000, limit: DEFAULTS.refused, limitName: "percent" },
    find: ofTraffic(
      ({ incidents }) => describe(incidents.refused, "request", "were refused by the mesh"),
      true,
    ),
  },
  {
    id: "service-abandoned",
    severity: "warning",
    title: "Callers cancel too many requests to a service",
    why: "Callers disconnect before the response arrives, usually because the service is slower than their timeout.",
    alarm: { forMs: 60_000, limit: DEFAULTS.abandoned, limitName: "percent" },
    find: ofTraffic(({ incidents }) =>
      describe(incidents.abandoned, "request", "were abandoned by the caller"),
    ),
  },
  {
    id: "service-drops-connections",
    severity: "warning",
    title: "A service drops too many TCP connections or WebSockets",
    why: "Instances accept connections, and then reset them or close them without sending any data.",
    alarm: { forMs: 60_000, limit: DEFAULTS.broken, limitName: "percent" },
    find: ofTraffic(({ incidents }) =>
      describe(incidents.broken, "connection", "were dropped or reset by instances"),
    ),
  },
  {
    id: "service-unknown",
    severity: "error",
    title: "Clients call a service that is not registered",
    why: "Every call fails. Either the name or its namespace is wrong, or the service has not started.",
    alarm: { forMs: 60_000, isPaused: ({ server }) => server?.isSettled === false },
    find: (facts) =>
      (facts.unknownServices ?? [])
        .filter(({ count }) => count >= MIN_FAILURES)
        .map(({ name, count, source }) => ({
          subject: name,
          what: `${count} calls failed because no service has the name.${source && ` One caller is ${source}.`}`,
          fix: `${weirCommand(facts, "services")}    # correct the name at the caller, or start the service`,
        })),
  },
  {
    id: "service-slow",
    severity: "warning",
    title: "The 99th percentile of a service's latency is too high",
    why: "At least 1 % of requests exceed the latency threshold, so clients may time out.",
    alarm: { forMs: 300_000, limit: DEFAULTS.slow, limitName: "above" },
    find: ofTraffic(({ incidents, usableCount }, aboveMs) =>
      usableCount === 0
        ? undefined
        : describe(incidents.slow, "request", `took longer than ${formatDuration(aboveMs)}`),
    ),
  },
];

function describe(
  incident: TrafficIncident | undefined,
  unit: "request" | "connection",
  predicate: string,
): Description | undefined {
  if (incident === undefined) return undefined;
  const { failures, total, operation, cause, durationMs, sinceLastFailureMs } = incident;
  const share = failures / total;
  const [scope, commonest] = incident.isOfOperation ? [` for ${operation}`, ""] : ["", operation];
  const names = [commonest, cause].filter((one) => one !== "").join(", ");
  const counts = `${failures} of ${total} within ${roughDuration(durationMs)}`;
  const summary = `${rounded(100 * share)} % of ${unit}s${scope} ${predicate}: ${counts}${names && `; most frequent: ${names}`}.`;
  const missing = formatCountOf(incident.missingSuccesses, `more good ${unit}`);
  const recovery = ` This last happened ${roughDuration(sinceLastFailureMs)} ago, and the ${scope ? "operation" : "service"} counts as recovered after ${missing}.`;
  const what = sinceLastFailureMs < EXPLAIN_AFTER_MS ? summary : summary + recovery;
  const evidence = { share, operation, cause, durationMs, sinceLastFailureMs };
  if (!incident.isOfOperation) return { what, evidence };
  const all = [incident, ...(incident.earlier ?? [])];
  const operations = all.map((one) => ({ name: one.operation, share: one.failures / one.total }));
  const others = operations.slice(1).map((one) => `${one.name} (${rounded(100 * one.share)} %)`);
  const serviceShare = all.reduce((sum, one) => sum + (one.serviceShare ?? 0), 0);
  return {
    what:
      others.length === 0 ? what : `${what} The problem also affects ${abbreviateList(others)}.`,
    evidence: { ...evidence, share: Math.min(1, serviceShare), operations },
  };
}

function rounded(value: number): number {
  return value < 10 ? Math.round(value * 10) / 10 : Math.round(value);
}
