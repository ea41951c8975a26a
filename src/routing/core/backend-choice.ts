/** Chooses a rule's backend. The Route and health checks decide which backends are open; a caller's observations only choose among them. */
import { hash32 } from "../../shared/core/hash.ts";
import type { ServiceKey } from "../../shared/core/names.ts";
import type { Random } from "../../shared/core/random.ts";
import { failoverSubset } from "./failover-subset.ts";
import type { LabelSubset } from "./label-subset.ts";
import { forwardedLastResortOf, lastResortOf } from "./last-resort.ts";
import type { ServiceRules } from "./service-rules.ts";
import { type Backend, chooseBackend, fallbackGroups, type TrafficSplit } from "./split.ts";

export interface BackendFacts {
  readonly random: Random;
  /** Whether a backend has an instance that this caller can use for this attempt. */
  canServe(backend: Backend): boolean;
  /**
   * Whether a backend has a healthy instance that has a weight and is not draining, even if this caller has ejected or
   * tried it. Default: `canServe`.
   */
  hasInstances?(backend: Backend): boolean;
  /** Whether a backend can serve, but all its instances are skipped on weak evidence. Default: they are not. */
  isAvoided?(backend: Backend): boolean;
  /** Whether this caller still waits for the first endpoints of a backend's service. Default: it does not. */
  isLoading?(backend: Backend): boolean;
  /** Whether requests to a backend wait for the replacement of its last instance. Default: they do not. */
  isAwaitingReplacement?(backend: Backend): boolean;
  /** Whether a standby group has a usable instance of the service in this subset. Default: none has. */
  canFailOver?(service: ServiceKey, subset: LabelSubset | undefined): boolean;
}

type BackendTest = (backend: Backend) => boolean;

/** Further limits on the backends that are other services. */
export interface Forwarding {
  /** Whether the request must stay in the Route's own service. */
  readonly isForbidden?: boolean;
  /** Replaces `BackendFacts.canServe`. */
  readonly canServe?: BackendTest;
}

export function backendOf(
  rules: ServiceRules,
  split: TrafficSplit,
  stickyKey: string,
  facts: BackendFacts,
  forwarding?: Forwarding,
): Backend {
  const { backends } = split;
  const key = stickyKey === "" ? undefined : hash32(stickyKey);
  const first = chooseBackend(backends, key, facts.random) ?? backends[0];
  if (first.status !== undefined) return first;
  if (!(forwarding?.canServe?.(first) ?? facts.canServe(first)))
    return replacementOf(first, rules, split, key, facts, forwarding);
  if (backends.length === 1 || facts.isAvoided?.(first) !== true) return first;
  return peerOf(first, split, key, facts) ?? first;
}

/** Weak evidence never moves a share to a smaller backend, which may be a canary or lack the capacity. */
function peerOf(
  first: Backend,
  split: TrafficSplit,
  key: number | undefined,
  facts: BackendFacts,
): Backend | undefined {
  const isOldVersion: BackendTest = ({ origin, routeLabels }) =>
    first.isNewVersion === true && origin === first.origin && routeLabels === first.routeLabels;
  const isPeer: BackendTest = (one) =>
    (one.weight >= first.weight || isOldVersion(one)) &&
    facts.canServe(one) &&
    facts.isAvoided?.(one) !== true;
  return chooseBackend(sharersOf(first, split), key, facts.random, isPeer);
}

/** Returns the weighted backends that may take the share of `first`, including itself. */
function sharersOf(first: Backend, { backends, failsWhenEmpty }: TrafficSplit): Backend[] {
  return backends.filter(
    ({ origin, status }) => status === undefined && (!failsWhenEmpty || origin === first.origin),
  );
}

/** Returns the backend that takes the share of `first`, which cannot serve. */
export function replacementOf(
  first: Backend,
  rules: ServiceRules,
  split: TrafficSplit,
  key: number | undefined,
  facts: BackendFacts,
  forwarding: Forwarding = {},
): Backend {
  const { isForbidden = false, canServe = (one) => facts.canServe(one) } = forwarding;
  const hasInstances: BackendTest = (one) => facts.hasInstances?.(one) ?? facts.canServe(one);
  // The groups of backends that the request may use, most preferred first.
  const open: (readonly Backend[])[] = [sharersOf(first, split), ...fallbackGroups(split)];
  const find = (test: BackendTest): Backend | undefined => {
    const isEligible: BackendTest = (one) =>
      (!isForbidden || one.service === rules.service) && test(one);
    for (const group of open) {
      const found = chooseBackend(group, key, facts.random, isEligible);
      if (found !== undefined) return found;
    }
    return undefined;
  };
  const ofRule = find(canServe);
  // A service whose endpoints have not arrived yet is not down.
  if (ofRule?.isFallback)
    return find((one) => one === ofRule || facts.isLoading?.(one) === true) ?? ofRule;
  if (ofRule !== undefined) return ofRule;
  const lastResort = find(hasInstances)
    ? undefined
    : (lastResortOf(rules, split, first) ?? forwardedLastResortOf(rules, split, first));
  if (lastResort !== undefined) {
    if (canServe(lastResort)) return lastResort;
    open.push([lastResort]);
  }
  const last = lastResort ?? first;
  const isAwaitingReplacement: BackendTest = (one) => facts.isAwaitingReplacement?.(one) === true;
  return (
    find((one) => facts.canFailOver?.(one.service, failoverSubset(rules, split, one)) === true) ??
    // An ejected instance may still answer, and a backend that is restarting is better than one that is down.
    (hasInstances(first) ? first : find(hasInstances)) ??
    find((one) => facts.isLoading?.(one) === true) ??
    (isAwaitingReplacement(last) ? last : find(isAwaitingReplacement)) ??
    last
  );
}
