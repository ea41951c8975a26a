/** Finds the pairs of machines between which calls go badly, although both machines serve others well. */
import type { AttemptEvidence } from "../../telemetry/core/health/attempt-evidence.ts";
import { OTHER_MACHINES, type PathEvidence } from "../../telemetry/core/health/machine-paths.ts";
import type { Origin } from "./call-graph.ts";
import {
  type Counts,
  keepsGoingWrong,
  NEARLY_ALL,
  shareOf,
  standsOut,
  staysEjected,
  sumOf,
  works,
} from "./comparison.ts";
import { type Culprits, isErrorResponse } from "./culprits.ts";
import type { InstanceEvidence, MeshEvidence, ServiceEvidence } from "./evidence.ts";

/** This many good calls in one direction show that the network does not lose packets. */
const MIN_SOUND_CALLS = 15;

export interface FailingPath {
  readonly machines: readonly [string, string];
  /** The further machines of a fault between two groups of machines, such as two zones. */
  readonly others?: readonly string[];
  /** The called services. */
  readonly services: readonly string[];
  readonly counts: Counts;
  /** What `counts` counts, unless the only sign is that callers eject the instances. */
  readonly sign: "packets" | "calls" | "ejection";
}

/** The services whose failures are their own, by name. */
export type OwnFaults = ReadonlyMap<string, OwnFault>;

export interface OwnFault extends Pick<Origin, "cycle"> {
  readonly culprits: Culprits | undefined;
}

/** The calls from one machine to one instance on another machine. */
interface Leg {
  readonly service: ServiceEvidence;
  readonly instance: InstanceEvidence;
  readonly seen: PathEvidence;
  /** What the callers on all other machines see of the same instance. */
  readonly witnesses: readonly PathEvidence[];
}

export function findPaths(evidence: MeshEvidence, own: OwnFaults): FailingPath[] {
  const pairs = [...Map.groupBy(legsOf(evidence), (leg) => pairOf(leg).join(" ")).values()].map(
    unrefuted,
  );
  const isCleanOrigin = ({ service }: Leg): boolean =>
    own.has(service.name) && !own.get(service.name)?.cycle;
  const proven = pairs.filter((legs) => {
    const direct = legs.filter((leg) => !isShared(leg));
    return direct.some(isCleanOrigin) && blamesPath(direct, own);
  });
  return proven.flatMap((legs) =>
    legs.slice(0, 1).map((first) => ({
      machines: pairOf(first),
      services: distinct(legs.map(({ service }) => service.name)),
      counts: seenOn(legs),
      sign: legs.some(({ seen }) => staysEjected(seen)) ? "ejection" : "calls",
    })),
  );
}

/** Returns the one machine from which all calls to these instances come, if no other machine calls them. */
export function onlyCallingMachine(
  { paths }: MeshEvidence,
  service: string,
  instances: readonly InstanceEvidence[],
): string | undefined {
  const ids = new Set(instances.map(({ id }) => id));
  const seen = paths.filter((one) => one.service === service && ids.has(one.instance));
  const [from, ...more] = distinct(seen.map((one) => one.from));
  const isRemote = instances.every(({ machine }) => machine !== "" && machine !== from);
  return more.length === 0 && isRemote ? from || undefined : undefined;
}

function legsOf({ services, paths }: MeshEvidence): Leg[] {
  const byName = new Map(services.map((service) => [service.name, service]));
  const byInstance = Map.groupBy(paths, ({ service, instance }) => `${service} ${instance}`);
  return [...byInstance.values()].flatMap((rows) =>
    rows.flatMap((seen) => {
      const service = byName.get(seen.service);
      const instance = service?.instances.find(({ id }) => id === seen.instance);
      if (service === undefined || instance?.state !== "serving" || instance.machine === "")
        return [];
      if ([OTHER_MACHINES, instance.machine].includes(seen.from)) return [];
      return { service, instance, seen, witnesses: rows.filter(({ from }) => from !== seen.from) };
    }),
  );
}

function pairOf({ seen, instance }: Leg): [string, string] {
  return [seen.from, instance.machine].sort() as [string, string];
}

/** Returns the bad legs of one pair. A firewall may block a single port, but a lossy network delays every call. */
function unrefuted(legs: readonly Leg[]): Leg[] {
  const isSound = (leg: Leg): boolean =>
    seenOn([leg]).total >= MIN_SOUND_CALLS && works(seenOn([leg]));
  const soundFrom = new Set(legs.filter(isSound).map(({ seen }) => seen.from));
  const getsErrors = ({ seen }: Leg): boolean =>
    seen.failed.bad > seen.delayed.bad && isErrorResponse(seen.cause);
  return legs
    .filter((leg) => !getsErrors(leg))
    .filter(
      ({ seen }) => staysEjected(seen) || (badAttempts(seen).bad >= 2 && !soundFrom.has(seen.from)),
    );
}

/** Whether other machines see the same at the instance. */
function isShared(leg: Leg): boolean {
  const theirs = seenElsewhere([leg]);
  return (
    leg.witnesses.some(staysEjected) ||
    (theirs.bad >= 2 && 3 * shareOf(theirs) > shareOf(seenOn([leg])))
  );
}

function blamesPath(legs: readonly Leg[], own: OwnFaults): boolean {
  const origins = legs.filter(({ service }) => own.has(service.name));
  const [mine, theirs] = [seenOn(legs), seenElsewhere(legs)];
  const isEjected = legs.some(({ seen }) => staysEjected(seen));
  if (!isEjected && (!keepsGoingWrong(mine) || isDistance(legs))) return false;
  const isOfSeveral = distinct(origins.map(({ service }) => service.name)).length > 1;
  const isInstanceCleared = standsOut(mine, theirs) || (isEjected && works(theirs));
  // Without witnesses, only independent failures at both ends tell a path from one machine.
  if (!isInstanceCleared)
    return (
      theirs.bad < 2 && isOfSeveral && distinct(origins.map(({ seen }) => seen.from)).length > 1
    );
  return isOfSeveral || origins.some((leg) => isCallerCleared(leg, own));
}

export function failsForEveryone({ culprits }: OwnFault): boolean {
  return culprits?.instances.some((one) => shareOf(badAttempts(one)) >= NEARLY_ALL) === true;
}

/** A caller can also fail by itself, with a bad request or a short timeout. It then fails at every instance. */
function isCallerCleared({ seen, service }: Leg, own: OwnFaults): boolean {
  if (seen.delayed.bad > seen.failed.bad || seen.cause === "no connection") return true;
  return own.get(service.name)?.culprits?.isNarrow === true;
}

/** If nearly all requests are delayed and none is lost, the machines are far apart and the path is sound. */
function isDistance(legs: readonly Leg[]): boolean {
  const isSteady = ({ seen, service }: Leg): boolean =>
    seen.failed.bad === 0 && !service.incidents.slow;
  return shareOf(seenOn(legs)) >= NEARLY_ALL && legs.every(isSteady);
}

function seenOn(legs: readonly Leg[]): Counts {
  return sumOf(legs.map(({ seen }) => badAttempts(seen)));
}

function seenElsewhere(legs: readonly Leg[]): Counts {
  return sumOf(legs.flatMap(({ witnesses }) => witnesses.map(badAttempts)));
}

/** The two streaks cover different periods, so their shares add up, but not their counts. */
function badAttempts({ failed, delayed }: AttemptEvidence): Counts {
  const [main, other] = failed.bad >= delayed.bad ? [failed, delayed] : [delayed, failed];
  const bad = Math.min(main.total, main.bad + Math.min(other.bad, shareOf(other) * main.total));
  return { ...main, bad };
}

export function distinct(names: readonly string[]): string[] {
  return [...new Set(names)].sort();
}
