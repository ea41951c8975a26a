import type { Discovery } from "../../../discovery/discovery.ts";
import { compiledRulesOf } from "../../../discovery/view-rules.ts";
import { labelsText } from "../../../routing/core/label-subset.ts";
import { describePinnedRules } from "../../../routing/core/pinned-versions.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import type { Principal } from "../../../shared/listener/authorizer.ts";
import type { Guard } from "../rights/guard.ts";
import type { MeshTraffic } from "../traffic/traffic.ts";
import { isFirstRelease, isRolloutFinished, type RolloutSpec } from "./core/rollout-spec.ts";
import { warnAboutTraffic } from "./core/step-fit.ts";
import { instancesInRole, isHealthy, versionsOf } from "./core/versions.ts";
import { truncateStatusLines } from "./rollout-status.ts";
import type { Rollouts } from "./rollouts.ts";

export interface WarningSources {
  readonly rollouts: Rollouts;
  readonly discovery: Discovery;
  readonly guard: Guard;
  readonly traffic: MeshTraffic;
}

/** The request rate is the mean of this period, which evens out the visits of a quiet site. */
const RATE_WINDOW_MS = 300_000;

/** Lists what an operator should know about a rollout, apart from its progress. */
export function rolloutWarnings(
  sources: WarningSources,
  caller: Principal,
  service: ServiceKey,
  spec: RolloutSpec,
): string[] {
  const { discovery, guard, rollouts } = sources;
  const pinned = discovery.views().flatMap((view) => {
    const { rules } = compiledRulesOf(view);
    const isNaming = view.key === service || rules?.others.includes(service);
    if (!rules || !isNaming || !guard.may(caller, "list", view.key)) return [];
    return describePinnedRules(view.key, rules.spec, service, spec);
  });
  const waiting = instancesInRole(spec, "waiting", rollouts.endpointsOf(service));
  const { label = "" } = rollouts.policies.get(service) ?? {};
  return truncateStatusLines([
    ...(isRolloutFinished(spec) ? [] : warningsOfRunning(sources, service, spec)),
    ...versionsOf([label], waiting).map((one) => `${labelsText(one)} waits for its rollout`),
    ...pinned,
  ]);
}

function warningsOfRunning(
  sources: WarningSources,
  service: ServiceKey,
  spec: RolloutSpec,
): string[] {
  const members = sources.rollouts.endpointsOf(service);
  if (isFirstRelease(spec))
    return members.length === 0
      ? [`${service} has no instance; if this is not its first release, check the name`]
      : [];
  const [fresh = 0, old = 0] = (["fresh", "old"] as const).map(
    (role) => instancesInRole(spec, role, members).filter(isHealthy).length,
  );
  const fewer = `${labelsText(spec.to)} has ${fresh} healthy ${fresh === 1 ? "instance" : "instances"} to replace ${old}`;
  return [
    ...warnAboutTraffic(spec, service, requestRateOf(sources, service)),
    ...(fresh > 0 && 2 * fresh <= old ? [fewer] : []),
  ];
}

/** The highest of several estimates, so that traffic that has just begun, or that only instances report, causes no warning. */
function requestRateOf({ traffic, rollouts }: WarningSources, service: ServiceKey): number {
  const nowMs = traffic.clock.nowMs();
  const stats = traffic.of(service);
  const sinceMs = Math.max(nowMs - RATE_WINDOW_MS, traffic.startedAtMs);
  const points = stats?.coarse.points(nowMs).filter(({ atMs }) => atMs >= sinceMs) ?? [];
  const rates = points.flatMap(({ perSecond }) => perSecond ?? []);
  const mean = rates.reduce((sum, perSecond) => sum + perSecond / rates.length, 0);
  const ofStep = rollouts.followed.get(service)?.traffic.perSecond(nowMs) ?? 0;
  return Math.max(mean, ofStep, stats?.figures(nowMs).requests?.perSecond ?? 0);
}
