import type { InstanceRecord } from "../../../src/registry/core/record.ts";
import { Cluster } from "../../../src/replication/cluster.ts";
import { ClusterContact } from "../../../src/replication/cluster-contact.ts";
import { TrackedReplica } from "../../../src/replication/core/tracked-replica.ts";
import { NO_METADATA } from "../../../src/shared/core/instance.ts";
import { MeshError } from "../../../src/shared/core/mesh-error.ts";
import { serviceKey } from "../../../src/shared/core/names.ts";
import type { Bus } from "../../../src/shared/nats/bus.ts";
import { StreamTurnover } from "../../../src/shared/streams/stream-turnover.ts";
import { patchGetter, patchMember } from "../breaks.ts";
import type { PlanStep } from "../plan.ts";
import { PROMISED_PARTITION_DETECTION_MS } from "../promised-limits.ts";
import { replicaOf } from "../replica-actions.ts";
import type { SimReplica } from "../sim-replica.ts";
import type { SimulatedMesh } from "../world.ts";
import type { SimFeature } from "./feature.ts";

/** How long a client may stay at an isolated replica: 8 s to detect, 10 s to leave, 5 s to be disconnected. */
const FIRST_STAY_MS = 30_000;

/** How long a returning client may stay at an isolated replica. This is long, as all replicas may be isolated. */
const LONGEST_STAY_MS = 330_000;

/** A replica that has been out of contact for this long has disconnected its clients. */
const APART_MS = 25_000;

/** Clients ask for their instances' readiness at this interval, so a response can repeat a decision of this age. */
const POLL_MS = 5_000;

/** The observed bus connectivity of one replica process. */
interface Run {
  readonly bus: Bus;
  readonly startedAtMs: number;
  readonly canLead: boolean;
  hasConnected: boolean;
  /** When the running replica was first seen without a bus connection. */
  offSinceMs: number | undefined;
  /** The streams that each agent opened while the replica was cut off. */
  readonly visits: Map<string, Set<unknown>>;
}

/**
 * Checks that a replica without the bus gives no authoritative responses and sheds its clients, and that an instance is
 * reported ready only when callers can discover it.
 */
export const READINESS_FEATURE: SimFeature<"lone_start"> = {
  name: "readiness",
  isIn: (seed) => seed % 5 !== 0,
  steps: { lone_start: 1 },
  faults: ["lone_start"],
  breaks: {
    /** Injected bug: a replica settles although it started without the bus. */
    "lone-settles": {
      violation: /has settled without the bus/,
      plant: () =>
        patchGetter(Cluster.prototype, "maySettle", function () {
          return this.hasReachableRecords;
        }),
    },
    /** Injected bug: a replica that is cut off from its peers keeps its clients. */
    "lone-keeps-clients": {
      violation: /keeps \S+ without the bus/,
      plant: () => patchMember(StreamTurnover.prototype, "setCutOff", () => undefined),
    },
    /** Injected bug: an instance is reported ready as soon as a single replica has it. */
    "ready-at-once": {
      violation: /announced \S+, which r\d lacks/,
      plant: () => patchMember(ClusterContact.prototype, "isShared", () => true),
    },
    /** Injected bug: after a pause or a reconnect, a silent peer's last heartbeat counts as current. */
    "outdated-heartbeat": {
      violation: /announced \S+, which r\d lacks/,
      plant: () =>
        patchMember(TrackedReplica.prototype, "heartbeatAgeMs", TrackedReplica.prototype.silentMs),
    },
  },
  open(world) {
    const laws = new ReadinessInvariants(world);
    world.eachSecond(() => laws.look());
    return {
      actions: { lone_start: (step) => loneStart(world, step) },
      started: (_, { name }, { cluster }) =>
        cluster && laws.started(name, cluster.bus, cluster.leadership !== undefined),
      announced: (name, records) => laws.announced(name, records),
    };
  },
};

function loneStart(world: SimulatedMesh, { who, durationMs }: PlanStep): boolean {
  const replica = replicaOf(world, who);
  if (world.replicas.length === 1 || replica.plane === undefined) return false;
  world.say(`${replica.name} starts again, without the bus for ${durationMs} ms`);
  replica.kill();
  replica.start();
  world.bus.disconnect(replica.name);
  world.timeline.after(durationMs, () => world.bus.connect(replica.name));
  return true;
}

class ReadinessInvariants {
  readonly #world: SimulatedMesh;
  readonly #runs = new Map<string, Run>();
  /** When two replicas had last been out of contact for `APART_MS`, in either direction. Keyed by `ONE OTHER`. */
  readonly #apartAtMs = new Map<string, number>();
  readonly #announced = new Set<string>();

  constructor(world: SimulatedMesh) {
    this.#world = world;
  }

  started(name: string, bus: Bus, canLead: boolean): void {
    const startedAtMs = this.#world.timeline.nowMs;
    const run = {
      bus,
      startedAtMs,
      canLead,
      hasConnected: false,
      offSinceMs: undefined,
      visits: new Map(),
    };
    bus.onState(({ kind }) => {
      run.hasConnected ||= kind === "connected";
      run.offSinceMs = undefined;
    });
    this.#runs.set(name, run);
  }

  look(): void {
    for (const replica of this.#world.replicas) {
      const run = this.#runs.get(replica.name);
      if (run === undefined) continue;
      for (const other of this.#world.replicas) this.#trackContact(replica, other);
      if (!run.bus.state.isConnected || this.#lacksPeers(replica)) this.#noteVisits(replica, run);
      if (!replica.process.isRunning || replica.isStopping || run.bus.state.isConnected) {
        run.offSinceMs = undefined;
        continue;
      }
      run.offSinceMs ??= this.#world.timeline.nowMs;
      this.#checkClaims(replica, run);
      this.#checkStays(replica, run, run.offSinceMs);
    }
  }

  /** Checks that an instance reported as ready is known to the other replicas. Only its first report is checked. */
  announced(name: string, records: readonly InstanceRecord[]): void {
    const { replicas, timeline } = this.#world;
    for (const { service, id, instance } of records) {
      const { registrationId } = instance;
      if (this.#announced.has(registrationId)) continue;
      this.#announced.add(registrationId);
      for (const other of replicas) {
        const run = this.#runs.get(other.name);
        const state = other.plane?.registry.records.stateOf(service.key, id);
        if (run === undefined || state === undefined) continue;
        if (other.name !== name && !this.#knewInTime(name, other.name, registrationId)) continue;
        if (state.some((process) => process.registrationId === registrationId)) continue;
        if (other.isStopping || timeline.nowMs - run.startedAtMs < APART_MS) continue;
        // Clients poll every 5 s, so the response may describe the state before an outage.
        const offMs = timeline.nowMs - (this.#runs.get(name)?.offSinceMs ?? timeline.nowMs);
        if (offMs > 10_000 || !this.#wereApart(name, other.name))
          this.#world.violate(`${name} announced ${registrationId}, which ${other.name} lacks`);
      }
    }
  }

  /** A replica that lost its disk cannot wait for a peer that it first hears of after it has confirmed an instance. */
  #knewInTime(name: string, peer: string, registrationId: string): boolean {
    const { replicas, timeline, ledger } = this.#world;
    const sinceMs = replicas.find((one) => one.name === name)?.peers.knownSinceMs(peer);
    const run = this.#runs.get(name);
    if (sinceMs === undefined || run === undefined || sinceMs > timeline.nowMs) return false;
    // A new replica that knows of no peer confirms nothing, unless it leads.
    if (!run.canLead && sinceMs - run.startedAtMs < APART_MS) return true;
    const acceptedAtMs = ledger.find(registrationId)?.life.acceptedAtMs ?? timeline.nowMs;
    const latestMs = Math.max(Math.min(acceptedAtMs, timeline.nowMs), timeline.nowMs - POLL_MS);
    return sinceMs <= latestMs;
  }

  #checkClaims({ name, plane }: SimReplica, { hasConnected }: Run): void {
    if (!hasConnected && plane?.discovery.isSettled)
      this.#world.violate(`${name} has settled without the bus`);
    try {
      plane?.replica.listInstances(serviceKey("default", "elsewhere"), NO_METADATA, PAGE);
    } catch (error) {
      if (error instanceof MeshError && error.code === "NOT_SYNCED") return;
    }
    this.#world.violate(`${name} says without the bus that a service does not exist`);
  }

  #noteVisits({ watchers }: SimReplica, { visits }: Run): void {
    for (const stream of watchers.keys())
      visits.getOrInsertComputed(stream.agentId, () => new Set()).add(stream);
  }

  #checkStays({ name, watchers }: SimReplica, { visits }: Run, offSinceMs: number): void {
    for (const [stream, openedAtMs] of watchers) {
      const visitCount = visits.get(stream.agentId)?.size ?? 0;
      const stayMs = this.#world.timeline.nowMs - Math.max(openedAtMs, offSinceMs);
      if (stream.subscribed.size > 0 && stayMs > (visitCount > 1 ? LONGEST_STAY_MS : FIRST_STAY_MS))
        this.#world.violate(`${name} keeps ${stream.agentId} without the bus`);
    }
  }

  /** Whether the replica exchanges heartbeats with fewer than half of its peers. */
  #lacksPeers(replica: SimReplica): boolean {
    const peers = this.#world.replicas.filter((other) => other !== replica);
    const reached = peers.filter(
      (other) => silenceMs(replica, other) < PROMISED_PARTITION_DETECTION_MS,
    );
    return 2 * reached.length < peers.length;
  }

  #trackContact(one: SimReplica, other: SimReplica): void {
    if (one !== other && silenceMs(one, other) >= APART_MS)
      this.#apartAtMs.set(`${one.name} ${other.name}`, this.#world.timeline.nowMs);
  }

  /** Whether two replicas were partitioned within the last 10 s. A replica that just rejoined has no clients. */
  #wereApart(one: string, other: string): boolean {
    const apartAtMs = this.#apartAtMs.get(`${one} ${other}`) ?? Number.NEGATIVE_INFINITY;
    return this.#world.timeline.nowMs - apartAtMs < 10_000;
  }
}

/** How long no heartbeat has passed in the worse direction. A link that is open too briefly for one is no contact. */
function silenceMs(one: SimReplica, other: SimReplica): number {
  return Math.max(one.peers.silentMs(other.name), other.peers.silentMs(one.name));
}

const PAGE = { size: 1, token: "" };
