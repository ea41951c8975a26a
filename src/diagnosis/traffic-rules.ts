import { formatRequestResult } from "../shared/core/request-outcome.ts";
import type { FailedRequestSummary } from "../telemetry/core/service-traffic-stats.ts";
import type { ServiceMeasurements } from "./facts.ts";
import { abbreviateList, type DiagnosisRule, weirCommand } from "./rule.ts";
import { cliServiceName, perServiceCheck } from "./service-rules.ts";

/** Minimum failures for a meaningful rate. */
const MIN_FAILED = 5;

/** Below this request rate, the 99th percentile depends on a single request. */
const MIN_PER_SECOND = 0.5;

function ofTraffic(
  find: (measured: ServiceMeasurements, limit: number) => string | undefined,
): DiagnosisRule["find"] {
  return perServiceCheck((service, facts, limit) => {
    const what = service.measured && find(service.measured, limit);
    return what === undefined
      ? []
      : [{ what, fix: weirCommand(facts, `stat ${cliServiceName(service)}`) }];
  });
}

export const TRAFFIC_RULES: readonly DiagnosisRule[] = [
  {
    id: "service-errors",
    severity: "error",
    title: "Too many requests to a service fail",
    why: "Clients of the service receive errors even after retries.",
    alarm: { forMs: 60_000, limit: 5, limitName: "percent" },
    find: ofTraffic(({ failed, usableCount }, percent) =>
      // A service without usable instances has its own alarm.
      usableCount === 0 ? undefined : tooMany(failed, percent, "failed"),
    ),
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
        what: `In the service's Route, ${abbreviateList(problems)}.`,
        fix: `${weirCommand(facts, `get route ${name}`)}    # correct the Route, or start instances that match it`,
      })),
  },
  {
    id: "service-refused",
    severity: "error",
    title: "The mesh rejects too many requests to a service",
    why: "An access rule, a limit or a route rule rejects the requests before they reach the service.",
    alarm: { forMs: 60_000, limit: 10, limitName: "percent" },
    find(facts, percent) {
      const find = ({ refused }: Pick<ServiceMeasurements, "refused">) =>
        tooMany(refused, percent, "were refused by the mesh");
      const routed = (facts.routedOnly ?? []).flatMap((one) => {
        const what = find(one);
        return what ? { subject: one.name, what, fix: weirCommand(facts, `stat ${one.name}`) } : [];
      });
      return ofTraffic(find)(facts, percent)?.concat(routed);
    },
  },
  {
    id: "service-abandoned",
    severity: "warning",
    title: "Callers cancel too many requests to a service",
    why: "Callers disconnect before the response arrives, usually because the service is slower than their timeout.",
    alarm: { forMs: 60_000, limit: 10, limitName: "percent" },
    find: ofTraffic(({ abandoned }, percent) =>
      tooMany(abandoned, percent, "were abandoned by the caller"),
    ),
  },
  {
    id: "service-drops-connections",
    severity: "warning",
    title: "A service drops too many TCP connections or WebSockets",
    why: "Instances accept connections, and then reset them or close them without sending any data.",
    alarm: { forMs: 60_000, limit: 10, limitName: "percent" },
    find: ofTraffic(({ brokenConnections }, percent) => {
      const { count = 0, total = 0 } = brokenConnections ?? {};
      const share = (100 * count) / total;
      if (count < MIN_FAILED || share <= percent) return undefined;
      return `Instances dropped or reset ${rounded(share)} % of connections: ${count} of ${total} within two minutes.`;
    }),
  },
  {
    id: "service-unknown",
    severity: "error",
    title: "Clients call a service that is not registered",
    why: "Every call fails. Either the name or its namespace is wrong, or the service has not started.",
    alarm: { forMs: 60_000, isPaused: ({ server }) => server?.isSettled === false },
    find: (facts) =>
      (facts.unknownServices ?? [])
        .filter(({ count }) => count >= MIN_FAILED)
        .map(({ name, count, source }) => ({
          subject: name,
          what: `${count} calls failed within two minutes because no service has the name.${source && ` One caller is ${source}.`}`,
          fix: `${weirCommand(facts, "services")}    # correct the name at the caller, or start the service`,
        })),
  },
  {
    id: "service-slow",
    severity: "warning",
    title: "The 99th percentile of a service's latency is too high",
    why: "At least 1 % of requests exceed the latency threshold, so clients may time out.",
    alarm: { forMs: 300_000, limit: 2_000, limitName: "above" },
    find: ofTraffic(({ perSecond, p99Ms = 0 }, aboveMs) => {
      if (perSecond < MIN_PER_SECOND || p99Ms <= aboveMs) return undefined;
      const seconds = Number.isFinite(p99Ms) ? `about ${rounded(p99Ms / 1_000)} s` : "minutes";
      return `The service's slowest requests take ${seconds} (99th percentile).`;
    }),
  },
];

function tooMany(
  bad: FailedRequestSummary | undefined,
  percent: number,
  how: string,
): string | undefined {
  if (bad === undefined) return undefined;
  const { count, ended, worst } = bad;
  const share = (100 * count) / ended;
  if (count < MIN_FAILED || share <= percent) return undefined;
  const names = [worst.operation, worst.cause && formatRequestResult(worst)].filter(
    (one) => one !== "",
  );
  const mostly = names.length === 0 ? "" : `; most frequent: ${names.join(", ")}`;
  return `${rounded(share)} % of requests ${how}: ${count} of ${ended} within two minutes${mostly}.`;
}

function rounded(value: number): number {
  return value < 10 ? Math.round(value * 10) / 10 : Math.round(value);
}
