import type { Registration } from "../../src/client/attach-source.ts";
import { EndpointSet } from "../../src/discovery/core/endpoint-set.ts";
import { RetiredRegistrations } from "../../src/discovery/core/retired-registrations.ts";
import { type ProcessState, servedProcessOf } from "../../src/registry/core/instance-state.ts";
import { Registry } from "../../src/registry/core/registry.ts";
import { Tombstones } from "../../src/registry/core/tombstones.ts";
import { PullScheduler } from "../../src/replication/core/pull-scheduler.ts";

/** A bug that is deliberately injected into the production code, to verify that the simulation detects it. */
export interface PlantedFault {
  /**
   * Patches the production code in this process.
   * @returns a function that undoes the patch
   */
  readonly plant: () => () => void;
  /** Alters each registration that a client sends. */
  readonly registration?: (registration: Registration) => Registration;
}

/** A planted fault, with the violation that it must cause. */
export interface DetectableFault extends PlantedFault {
  /** Must match the run's first violation. Any other violation would not prove that the intended check works. */
  readonly violation: RegExp;
}

export const REPLICAS_DIFFER = /of calm: r\d has .+ and r\d has /;

export const SUPERSEDED_BY_EARLIER = /was superseded at r\d by an earlier process/;

const nothing = (): (() => void) => () => undefined;

/** The planted faults, keyed by the names that `--break` accepts. */
export const BASE_PLANTED_FAULTS: Readonly<Record<string, DetectableFault>> = {
  /** Injected bug: a registry forgets which instances were deregistered, superseded, evicted or expired. */
  tombstones: {
    violation: /is back at r\d, which knew that it was deregistered/,
    plant: () => patchMember(Tombstones.prototype, "get", () => undefined),
  },
  /** Injected bug: a client attaches again without raising its generation. */
  generation: {
    violation: /of calm: \S+ of \w+ is away, and r\d holds undefined/,
    plant: nothing,
    registration: ({ instance, ...rest }) => ({
      ...rest,
      instance: { ...instance, generation: 1 },
    }),
  },
  /** Injected bug: a replica does not request the messages that it missed from a peer. */
  "gap-pull": {
    violation: REPLICAS_DIFFER,
    plant: plantGapPull,
  },
  /** Injected bug: a restarted replica treats its own instances as expired if they are missing from its disk. */
  "epoch-swap": {
    violation: /was removed from r\d as expired, which is not true/,
    plant: plantEpochSwap,
  },
  /** Injected bug: an agent accepts any later update for an endpoint that it has seen draining or removed. */
  "drain-merge": {
    violation: /may pick \S+, whose (drain|end) it has seen/,
    plant: () => patchMember(RetiredRegistrations.prototype, "judge", () => "allowed"),
  },
  /** Injected bug: an agent accepts outdated endpoint data from a lagging replica. */
  "older-state": {
    violation: /went back to (older content|an older weight)/,
    plant: plantOlderState,
  },
  /** Injected bug: an agent drops an endpoint whose update it cannot parse, instead of keeping the old version. */
  "nack-cursor": {
    violation: /lost \S+ by a \w+ that gives no cause/,
    plant: plantNackCursor,
  },
  /** Injected bug: a replica dates a process's first registration to the time at which it learns of the process. */
  "join-first": {
    violation: SUPERSEDED_BY_EARLIER,
    plant: () =>
      plantMerge((theirs, ours, { hlc }) => ({
        ...theirs,
        firstHlc: ours?.firstHlc ?? hlc.last + 1,
      })),
  },
  /** Injected bug: replicas do not merge a client's attachment. */
  "join-attachment": {
    violation: /of calm: (?!.*draining)r\d has (\S+) \w+ of \S+ and r\d has \1 /,
    plant: () =>
      plantMerge((theirs, ours = theirs) => ({ ...theirs, attachment: ours.attachment })),
  },
  /** Injected bug: replicas do not merge operator decisions, such as drains. */
  "join-decision": {
    violation: /of calm: (?=.*draining)r\d has (\S+) \w+ of \S+ and r\d has \1 /,
    plant: () => plantMerge((theirs, ours = theirs) => ({ ...theirs, decision: ours.decision })),
  },
  /** Injected bug: replicas do not merge the end of a registration. */
  "join-end": {
    violation: /of calm: .*r\d has nothing/,
    plant: () => plantMerge((theirs, ours = theirs) => ({ ...theirs, end: ours.end })),
  },
};

/** Patches `Registry.merge` so that `changed` alters each process state received from a peer. */
function plantMerge(
  changed: (
    theirs: ProcessState,
    ours: ProcessState | undefined,
    registry: Registry,
  ) => ProcessState,
): () => void {
  const { merge } = Registry.prototype;
  return patchMember(
    Registry.prototype,
    "merge",
    function (this: Registry, service, id, theirs, ...rest) {
      const known = this.stateOf(service, id);
      const state = theirs.map((process) => {
        const ours = known.find(({ registrationId }) => registrationId === process.registrationId);
        return changed(process, ours, this);
      });
      const merged = merge.call(this, service, id, state, ...rest);
      // Suppresses correction replies, which would loop forever because the replicas never converge.
      return { ...merged, isOutdated: false };
    },
  );
}

function plantGapPull(): () => void {
  const { schedulePull } = PullScheduler.prototype;
  return patchMember(
    PullScheduler.prototype,
    "schedulePull",
    function (this: PullScheduler, ...args) {
      // The first load must work, or the replicas would differ without any missed message.
      if (this.counts.differences === 0) schedulePull.apply(this, args);
    },
  );
}

function plantOlderState(): () => void {
  const { apply } = EndpointSet.prototype;
  return patchMember(EndpointSet.prototype, "apply", function (this: EndpointSet, update, epoch) {
    const upserts = update.upserts.map((endpoint) => ({ ...endpoint, contentVersion: undefined }));
    return apply.call(this, { ...update, upserts, lacksResources: false }, epoch);
  });
}

function plantEpochSwap(): () => void {
  const { merge } = Registry.prototype;
  return patchMember(
    Registry.prototype,
    "merge",
    function (this: Registry, service, id, theirs, time, group) {
      const isKnown = this.stateOf(service, id).length > 0;
      const merged = merge.call(this, service, id, theirs, time, group);
      const owner = servedProcessOf(theirs)?.attachment?.owner.replicaId;
      const record = this.services.get(service)?.records.get(id);
      const isLost = !isKnown && group === undefined && owner === this.self.replicaId;
      if (isLost && record !== undefined) this.remove(record, "expired", time.wallMs);
      return merged;
    },
  );
}

function plantNackCursor(): () => void {
  const rejected = new WeakMap<EndpointSet, Set<string>>();
  const { apply, endpoints } = EndpointSet.prototype;
  const restoreApply = patchMember(
    EndpointSet.prototype,
    "apply",
    function (this: EndpointSet, ...args) {
      const result = apply.apply(this, args);
      const ids = rejected.getOrInsertComputed(this, () => new Set());
      for (const { id } of result.rejected) ids.add(id);
      return result;
    },
  );
  const restoreEndpoints = patchMember(
    EndpointSet.prototype,
    "endpoints",
    function (this: EndpointSet) {
      const ids = rejected.get(this);
      const list = endpoints.call(this);
      return ids === undefined || ids.size === 0 ? list : list.filter(({ id }) => !ids.has(id));
    },
  );
  return () => {
    restoreApply();
    restoreEndpoints();
  };
}

/**
 * Replaces a getter of `target`.
 * @returns a function that restores the original
 */
export function patchGetter<T extends object, K extends keyof T>(
  target: T,
  name: K,
  get: (this: T) => T[K],
): () => void {
  const former = Object.getOwnPropertyDescriptor(target, name) ?? {};
  Object.defineProperty(target, name, { ...former, get });
  return () => void Object.defineProperty(target, name, former);
}

/**
 * Replaces a member of `target`.
 * @returns a function that restores the original
 */
export function patchMember<T extends object, K extends keyof T>(
  target: T,
  name: K,
  by: T[K],
): () => void {
  const former = target[name];
  target[name] = by;
  return () => {
    target[name] = former;
  };
}
