import { EndpointSet } from "../../src/core/discovery/endpoint-set.ts";
import { RetiredRegistrations } from "../../src/core/discovery/retired-registrations.ts";
import { type ProcessState, served } from "../../src/core/registry/instance-state.ts";
import { Registry } from "../../src/core/registry/registry.ts";
import { Tombstones } from "../../src/core/registry/tombstones.ts";
import { CatchUp } from "../../src/core/replication/catch-up.ts";
import type { Registration } from "../../src/ports/attach-source.ts";

/** A fault that is planted into the programs, to see that it is found. */
export interface Break {
  /** Changes the shipped code within this process. @returns what puts it right again. */
  readonly plant: () => () => void;
  /** What a client sends instead. */
  readonly registration?: (registration: Registration) => Registration;
}

const nothing = (): (() => void) => () => undefined;

/** By the names that `--break` takes. */
export const BREAKS: Readonly<Record<string, Break>> = {
  /** A registry forgets which instances were deregistered, superseded, evicted or expired. */
  tombstones: { plant: () => replaced(Tombstones.prototype, "get", () => undefined) },
  /** A client attaches again without raising its generation. */
  generation: {
    plant: nothing,
    registration: ({ instance, ...rest }) => ({
      ...rest,
      instance: { ...instance, generation: 1 },
    }),
  },
  /** A replica that lacks messages of another one does not ask for them. */
  "gap-pull": { plant: () => replaced(CatchUp.prototype, "want", () => undefined) },
  /** A replica that restarted takes what it does not find on its disk for ended. */
  "epoch-swap": { plant: plantEpochSwap },
  /** An agent believes whatever comes last about an endpoint that it saw draining or leaving. */
  "drain-merge": {
    plant: () => replaced(RetiredRegistrations.prototype, "judge", () => "allowed"),
  },
  /** An agent takes an endpoint's content from a replica that lags. */
  "older-state": { plant: plantOlderState },
  /** An agent that cannot read an endpoint goes on without its former content. */
  "nack-cursor": { plant: plantNackCursor },
  /** Replicas take the time at which they hear of a process for its first registration. */
  "join-first": {
    plant: () =>
      plantMerge((theirs, ours, { hlc }) => ({
        ...theirs,
        firstHlc: ours?.firstHlc ?? hlc.last + 1,
      })),
  },
  /** Replicas do not merge where a client is attached. */
  "join-attachment": {
    plant: () =>
      plantMerge((theirs, ours = theirs) => ({ ...theirs, attachment: ours.attachment })),
  },
  /** Replicas do not merge what operators decided. */
  "join-decision": {
    plant: () => plantMerge((theirs, ours = theirs) => ({ ...theirs, decision: ours.decision })),
  },
  /** Replicas do not merge what is over. */
  "join-end": {
    plant: () => plantMerge((theirs, ours = theirs) => ({ ...theirs, end: ours.end })),
  },
};

/** Changes what replicas receive about processes that they know. */
function plantMerge(
  changed: (
    theirs: ProcessState,
    ours: ProcessState | undefined,
    registry: Registry,
  ) => ProcessState,
): () => void {
  const { merge } = Registry.prototype;
  return replaced(
    Registry.prototype,
    "merge",
    function (this: Registry, service, id, theirs, ...rest) {
      const known = this.stateOf(service, id);
      const state = theirs.map((process) => {
        const ours = known.find(({ registrationId }) => registrationId === process.registrationId);
        return changed(process, ours, this);
      });
      const merged = merge.call(this, service, id, state, ...rest);
      // Answers would never end, because the replicas stay different.
      return { ...merged, isOutdated: false };
    },
  );
}

function plantOlderState(): () => void {
  const { apply } = EndpointSet.prototype;
  return replaced(EndpointSet.prototype, "apply", function (this: EndpointSet, update, epoch) {
    const upserts = update.upserts.map((endpoint) => ({ ...endpoint, contentVersion: undefined }));
    return apply.call(this, { ...update, upserts, lacksResources: false }, epoch);
  });
}

function plantEpochSwap(): () => void {
  const { merge } = Registry.prototype;
  return replaced(
    Registry.prototype,
    "merge",
    function (this: Registry, service, id, theirs, time, group) {
      const isKnown = this.stateOf(service, id).length > 0;
      const merged = merge.call(this, service, id, theirs, time, group);
      const owner = served(theirs)?.attachment?.owner.replicaId;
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
  const restoreApply = replaced(
    EndpointSet.prototype,
    "apply",
    function (this: EndpointSet, ...args) {
      const result = apply.apply(this, args);
      const ids = rejected.get(this) ?? new Set();
      rejected.set(this, ids);
      for (const { id } of result.rejected) ids.add(id);
      return result;
    },
  );
  const restoreEndpoints = replaced(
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

/** The same for a getter. */
export function replacedGetter<T extends object, K extends keyof T>(
  target: T,
  name: K,
  get: (this: T) => T[K],
): () => void {
  const former = Object.getOwnPropertyDescriptor(target, name) ?? {};
  Object.defineProperty(target, name, { ...former, get });
  return () => void Object.defineProperty(target, name, former);
}

/** Replaces a member of the shipped code. @returns what puts it back */
export function replaced<T extends object, K extends keyof T>(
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
