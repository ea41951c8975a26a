import { droppedConnectionShare } from "./connections.ts";
import { abbreviate, formatCount, formatFailures } from "./format-stats.ts";
import { type AdminPageBodies, type ServiceOverview, serviceKey } from "./mesh.ts";
import { compareNames } from "./sorting.ts";
import { describeProblemWindow, RECENT_WINDOW } from "./time-windows.ts";

export type DisplaySeverity = "error" | "warning" | "notice" | "fine";
export type ProblemSummary = { readonly urgency: DisplaySeverity; readonly text: string };
export type StateLabel = {
  readonly urgency: DisplaySeverity;
  readonly word: string;
  readonly why: string;
};

const ORDER: readonly DisplaySeverity[] = ["error", "warning", "notice", "fine"];

/** From this share of failed requests, the dashboard mentions them even if the replica has found no problem. */
export const SOME_FAIL = 0.01;

/** The threshold for abandoned requests. Browsers cancel a few requests whenever a user leaves a page. */
export const SOME_ABANDONED = 0.1;

/** The default threshold of the alarm for dropped connections. */
const SOME_DROPPED = 0.1;

/** For each rule that measures a share of the traffic, the words that follow the percentage. */
const SHARE_WORDS: Readonly<Record<string, string>> = {
  "service-errors": "fail",
  "service-refused": "refused by the mesh",
  "service-abandoned": "abandoned",
  "service-drops-connections": "of connections dropped",
  "service-slow": "slow",
};

/** Summarizes a service's problems, with the most urgent problem first. */
export function summarizeProblems(service: ServiceOverview): ProblemSummary {
  const seen = [...instanceTroubles(service), ...recentFailureNotices(service)];
  const found = [...seen, ...alarmTroubles(service)].sort(byUrgency);
  if (found.length === 0) return { urgency: "fine", text: "" };
  const urgency = found[0]?.urgency ?? "fine";
  return { urgency, text: found.map(({ text }) => text).join(", ") };
}

export function summarizeGroupProblems(services: readonly ServiceOverview[]): ProblemSummary {
  const troubles = services
    .map(summarizeProblems)
    .filter(({ urgency }) => urgency === "error" || urgency === "warning");
  const [worst] = troubles.sort(byUrgency);
  const all = formatCount(services.length, "service");
  return worst === undefined
    ? { urgency: "fine", text: all }
    : { urgency: worst.urgency, text: `${troubles.length} of ${all} degraded` };
}

function alarmTroubles({ alarms = [] }: ServiceOverview): ProblemSummary[] {
  return alarms.flatMap(({ severity: urgency, rule, evidence }) => {
    if (rule === "service-without-endpoints") return [];
    if (evidence === undefined) return { urgency, text: `alarm ${rule}` };
    const [first, ...others] = evidence.operations ?? [];
    const words = [first && `of ${first.name} requests`, SHARE_WORDS[rule] ?? "fail"];
    const failedShare = (first ?? evidence).share;
    const figure = formatFailures({ failedShare }, words.filter(Boolean).join(" "));
    const share = `${figure} ${describeProblemWindow(evidence)}`;
    const cause = [
      evidence.cause.replace(/^refused by /, "") || (first ? "" : evidence.operation),
      others.length > 0 && `also ${abbreviate(others.map(({ name }) => name))}`,
    ]
      .filter(Boolean)
      .join("; ");
    return { urgency, text: cause === "" ? share : `${share} (${cause})` };
  });
}

/** Sorts services by urgency and then by name, so that rows do not move when statistics change. */
export function sortByProblems(services: readonly ServiceOverview[]) {
  return services
    .map((service) => ({ service, trouble: summarizeProblems(service) }))
    .sort(
      (a, b) =>
        byUrgency(a.trouble, b.trouble) ||
        compareNames(serviceKey(a.service), serviceKey(b.service)),
    );
}

function instanceTroubles({
  instances,
  healthy,
  unhealthy,
  suspect,
  draining,
  importProblem,
  externalEndpoints,
  isRouted,
  alarms = [],
}: ServiceOverview): ProblemSummary[] {
  if (externalEndpoints !== undefined)
    return instances === 0 ? [] : [{ urgency: "warning", text: "also has registered instances" }];
  if (isRouted) return [];
  if (importProblem !== undefined) return [{ urgency: "warning", text: importProblem }];
  const isDown = alarms.some(({ rule }) => rule === "service-without-endpoints");
  if (instances === 0) return [{ urgency: isDown ? "error" : "notice", text: "no instances" }];
  if (isDown || healthy + suspect === 0) return [{ urgency: "error", text: "no usable instance" }];
  const found: ProblemSummary[] = [];
  if (unhealthy > 0) found.push({ urgency: "warning", text: `${unhealthy} unhealthy` });
  if (suspect > 0) found.push({ urgency: "warning", text: `${suspect} without heartbeat` });
  if (draining > 0) found.push({ urgency: "notice", text: `${draining} draining` });
  return found;
}

/** Mentions the failures of the last seconds. Only the replica decides whether they are an error or a warning. */
function recentFailureNotices(service: ServiceOverview): ProblemSummary[] {
  const {
    failedShare: all = 0,
    attemptsFailedShare = 0,
    requests,
    connections,
    alarms = [],
  } = service;
  const { refusedShare = 0, abandonedShare = 0 } = requests ?? {};
  const kinds: [rule: string, share: number, some: number][] = [
    ["service-errors", all - refusedShare - abandonedShare, SOME_FAIL],
    ["service-refused", refusedShare, SOME_FAIL],
    ["service-abandoned", abandonedShare, SOME_ABANDONED],
    ["service-drops-connections", droppedConnectionShare(connections), SOME_DROPPED],
  ];
  const notices = kinds
    .filter(([rule, share, some]) => share >= some && !alarms.some((one) => one.rule === rule))
    .map(([rule, failedShare]) => formatFailures({ failedShare }, SHARE_WORDS[rule]));
  if (all < SOME_FAIL && attemptsFailedShare >= SOME_FAIL)
    notices.push(formatFailures({ failedShare: attemptsFailedShare }, "of attempts fail"));
  return [
    ...notices.map((text) => `${text} in the ${RECENT_WINDOW}`),
    ...(service.hasEjected ? ["callers have ejected an instance"] : []),
  ].map((text) => ({ urgency: "notice", text }));
}

export function byUrgency(
  a: Pick<ProblemSummary, "urgency">,
  b: Pick<ProblemSummary, "urgency">,
): number {
  return ORDER.indexOf(a.urgency) - ORDER.indexOf(b.urgency);
}

/**
 * Summarizes all services. Says "no problems" only if nothing fails, however rarely, and the replica has found nothing.
 * @param report `undefined` if the replica's alarms are unknown
 */
export function summarizeMesh(
  services: readonly ServiceOverview[],
  report: Pick<AdminPageBodies["alarms"], "alarms" | "pending"> | undefined,
): string {
  const others = services.filter(
    (service) => !["error", "warning"].includes(summarizeProblems(service).urgency),
  );
  const troubled = services.length - others.length;
  const failing = others.filter(
    (one) => (one.failedShare ?? 0) > 0 || recentFailureNotices(one).length > 0,
  ).length;
  const texts = [
    troubled > 0 && `${troubled} with problems`,
    failing > 0 && `${failing} ${troubled > 0 ? "more " : ""}with failures`,
  ].filter(Boolean);
  if (texts.length > 0) return texts.join(", ");
  if (report === undefined) return "alarms unknown";
  const found = report.alarms.length + report.pending.filter(({ isPresent }) => isPresent).length;
  return found === 0 ? "no problems" : `${formatCount(found, "problem")} in Check`;
}
