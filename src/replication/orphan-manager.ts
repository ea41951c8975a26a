import type { InstanceRecord, RecordLeases } from "../registry/core/record.ts";
import type { Registry } from "../registry/core/registry.ts";
import { renewsAtAnyReplica } from "../shared/core/eureka-native.ts";
import type { Random } from "../shared/core/random.ts";
import { isLive, type ReplicaState } from "../shared/core/replica-state.ts";
import type { Log } from "../shared/log/log.ts";
import type { ProbeResult, Prober, TcpProbeTarget } from "../shared/probe/prober.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { repeatEvery } from "../shared/timing/repeat.ts";
import { DEAD_AFTER_MS } from "./core/membership.ts";
import { probeAddressOf } from "./core/orphan-probe.ts";

const TICK_MS = 1_000;

/** The limit on concurrent probes. Each holds a socket for up to 2 s; 1,000 responsive instances take a second. */
const MAX_PROBES = 8;

/** The probe timeout, which exceeds the round-trip time of any usable network. */
const PROBE_TIMEOUT_MS = 2_000;

/** The pause between two probes of an instance without an owner. Jitter varies it by 25 %. */
const PROBE_AGAIN_MS = 10_000;
const PROBE_JITTER = 0.25;

/** How long after a pause or isolation a replica waits before judging orphans, to receive missed changes. */
const SURE_AFTER_MS = 10_000;

/** The number of lease periods for which an orphan is served unchanged, so that its client can reconnect. */
const GRACE_LEASES = 2;

/** After an owner's clean shutdown, one lease period is enough: its clients were already asked to reconnect. */
const GRACE_LEASES_AFTER_GOODBYE = 1;

/** Spreads the start of probes over the replicas. */
const JITTER_MS = 5_000;

/** How much later other replicas adopt an orphan, in case the designated adopter hangs or lacks the record. */
const FALLBACK_ADOPTION_DELAY_MS = 20_000;

/** The inconclusive result for an instance that cannot be probed. */
const UNASKED: ProbeResult = { ok: false, detail: "it cannot be asked from here" };

export interface OrphanManagerOptions {
  readonly registry: Registry;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Log;
  readonly prober: Prober<TcpProbeTarget>;
  /** @param key the instance of a dead replica, as `SERVICE/ID` */
  readonly isAdopter: (key: string, formerId: string) => boolean;
  /** Returns `undefined` if no heartbeat from the replica has ever arrived. */
  readonly stateOf: (replicaId: string) => ReplicaState | undefined;
  /** Whether a replica is known to have no clients: either it is down, or all replicas are reachable again. */
  readonly hasNoClients: (replicaId: string) => boolean;
  /** False before this replica has settled, while it is isolated or lacks peers' changes, and just after a pause. */
  readonly mayJudge: () => boolean;
  /** Whether replicas and instances share this machine, so that loopback addresses can be probed. */
  readonly isOneMachine: () => boolean;
  /** Sends changes to agents and other replicas. */
  readonly publish: () => void;
}

/**
 * Handles orphans: instances whose owning replica is gone. After a grace period for clients to reconnect, it adopts the
 * remaining orphans as suspect. It probes them, and also the silent instances that self-preservation keeps. The lease
 * reaper then expires instances that refuse connections or stay unresponsive for a long time.
 */
export class OrphanManager {
  readonly #options: OrphanManagerOptions;
  /** For each absent owner, when it went missing and the random extra delay for its instances. */
  readonly #absent = new Map<string, { readonly sinceMs: number; readonly jitterMs: number }>();
  /** For each lease group, the last time at which its owning replica was considered alive. */
  readonly #aliveAtMs = new WeakMap<RecordLeases, number>();
  /** The next probe time of each owned instance that has no client. */
  readonly #nextAtMs = new Map<InstanceRecord, number>();
  readonly #underWay = new Set<InstanceRecord>();
  /** The instances to probe in this round, in reverse order. */
  #queue: InstanceRecord[] = [];
  /** The lease group at the former owner of each adopted instance. */
  readonly #adopted = new WeakMap<InstanceRecord, RecordLeases>();
  /** For each lease group, the last time at which its replica may have accepted renewals unnoticed. */
  readonly #servedAtMs = new WeakMap<RecordLeases, number>();
  #adoptedCount = 0;
  readonly #abort = new AbortController();
  #sureSinceMs: number | undefined;
  #tickedAtMs = Number.NEGATIVE_INFINITY;
  #cancelTick: () => void = () => undefined;

  constructor(options: OrphanManagerOptions) {
    this.#options = options;
  }

  /** The numbers of instances whose owner is absent, and of owned instances that have no client. */
  get counts(): { readonly orphans: number; readonly unowned: number } {
    const { foreign, unowned } = this.#options.registry;
    const orphans = [...this.#absent.keys()].reduce((n, id) => n + (foreign.get(id)?.size ?? 0), 0);
    return { orphans, unowned: unowned.group.size };
  }

  start(): void {
    this.#cancelTick = repeatEvery(this.#options.clock, TICK_MS, () => this.#tick());
  }

  stop(): void {
    this.#cancelTick();
    this.#abort.abort();
  }

  get #isSure(): boolean {
    const { clock, mayJudge } = this.#options;
    if (!mayJudge()) this.#sureSinceMs = undefined;
    else this.#sureSinceMs ??= clock.nowMs();
    return this.#sureSinceMs !== undefined && clock.nowMs() - this.#sureSinceMs >= SURE_AFTER_MS;
  }

  #tick(): void {
    const nowMs = this.#options.clock.nowMs();
    // After a pause, this replica does not know yet which clients came back meanwhile.
    if (nowMs - this.#tickedAtMs > 3 * TICK_MS) this.#sureSinceMs = undefined;
    this.#tickedAtMs = nowMs;
    this.#missOwners(nowMs);
    if (!this.#isSure) {
      this.#options.registry.unowned.forgetEvidence();
      return;
    }
    this.#queue = this.#due();
    this.#fill();
    if (this.#adoptedCount === 0) return;
    this.#options.log.warn({ adopted: this.#adoptedCount }, ADOPTED);
    this.#adoptedCount = 0;
  }

  /** Updates the set of absent owners. A replica that restarts reclaims its instances by itself. */
  #missOwners(nowMs: number): void {
    const { registry, stateOf, random, hasNoClients } = this.#options;
    for (const [replicaId, group] of registry.foreign) {
      const state = stateOf(replicaId);
      if (state === "alive") this.#aliveAtMs.set(group, nowMs);
      if (!hasNoClients(replicaId)) this.#servedAtMs.set(group, nowMs);
      if (isLive(state) || group.size === 0) this.#absent.delete(replicaId);
      else if (!this.#absent.has(replicaId)) {
        // A replica that was never seen may be about to appear, so allow it the full time until it counts as dead.
        const sinceMs = state === undefined ? nowMs + DEAD_AFTER_MS : nowMs;
        this.#absent.set(replicaId, { sinceMs, jitterMs: random() * JITTER_MS });
      }
    }
  }

  /** Returns the orphans to probe now. Those that this replica should adopt come first. */
  #orphans(nowMs: number): InstanceRecord[] {
    const { registry, isAdopter, stateOf } = this.#options;
    const mine: InstanceRecord[] = [];
    const others: InstanceRecord[] = [];
    for (const [replicaId, { sinceMs, jitterMs }] of this.#absent) {
      const leases = stateOf(replicaId) === "left" ? GRACE_LEASES_AFTER_GOODBYE : GRACE_LEASES;
      for (const record of registry.foreign.get(replicaId)?.members() ?? []) {
        const lateMs = nowMs - sinceMs - jitterMs - leases * record.instance.leaseMs;
        if (lateMs < 0) continue;
        if (isAdopter(`${record.service.key}/${record.id}`, replicaId)) mine.push(record);
        else if (lateMs >= FALLBACK_ADOPTION_DELAY_MS) others.push(record);
      }
    }
    return [...mine, ...others];
  }

  /** Returns the probe queue. Orphans are probed first, because other replicas still serve them as healthy. */
  #due(): InstanceRecord[] {
    const { registry, clock } = this.#options;
    const nowMs = clock.nowMs();
    for (const record of this.#nextAtMs.keys()) {
      if (!registry.unowned.isSilent(record)) this.#nextAtMs.delete(record);
    }
    const isDue = (record: InstanceRecord) => (this.#nextAtMs.get(record) ?? 0) <= nowMs;
    return [...this.#orphans(nowMs), ...registry.silent().filter(isDue)]
      .filter((one) => !this.#underWay.has(one))
      .reverse();
  }

  #isOrphan({ group, isGone }: InstanceRecord): boolean {
    return !isGone && this.#absent.has(group.ownerId);
  }

  #fill(): void {
    while (this.#underWay.size < MAX_PROBES) {
      const record = this.#queue.pop();
      if (record === undefined) break;
      const isSilent = this.#isOrphan(record) || this.#options.registry.unowned.isSilent(record);
      if (isSilent) this.#ask(record);
    }
    this.#options.publish();
  }

  #ask(record: InstanceRecord): void {
    const { prober, isOneMachine, log } = this.#options;
    const probeAddress = probeAddressOf(record.instance, isOneMachine());
    if (probeAddress === undefined) {
      this.#judge(record, UNASKED);
      return;
    }
    this.#underWay.add(record);
    prober
      .probe({ kind: "tcp", ...probeAddress }, PROBE_TIMEOUT_MS, this.#abort.signal)
      .catch((error: unknown): ProbeResult => ({ ok: false, detail: String(error) }))
      .then((result) => this.#answered(record, result))
      .catch((error: unknown) => log.error({ err: error }, "an orphan was not judged"));
  }

  #answered(record: InstanceRecord, result: ProbeResult): void {
    this.#underWay.delete(record);
    if (this.#abort.signal.aborted || !this.#isSure) return;
    this.#judge(record, result);
    this.#fill();
  }

  #adopt(record: InstanceRecord, nowMs: number): void {
    const { registry } = this.#options;
    const aliveAtMs = this.#aliveAtMs.get(record.group);
    // Estimate the client's last contact. An owner that is down would have reported a client that was silent for longer
    // than its lease. A partitioned owner may still be in contact with the client.
    const isOwnerDown = this.#options.hasNoClients(record.group.ownerId);
    const silentMs = isOwnerDown ? DEAD_AFTER_MS + record.instance.leaseMs : 0;
    if (aliveAtMs !== undefined && !record.isSuspect)
      registry.unowned.heardAtMs.set(record, aliveAtMs - silentMs);
    this.#adopted.set(record, record.group);
    registry.adopt(record, registry.unowned.group, nowMs);
    this.#adoptedCount++;
  }

  /**
   * Whether the client of an instance that this replica took over from another replica is gone. True if the former
   * owner has had no clients for a whole lease, and the client, which can renew at any replica (Eureka), has not renewed its
   * lease.
   */
  #hasLapsed(record: InstanceRecord): boolean {
    const { clock, hasNoClients } = this.#options;
    const former = this.#adopted.get(record);
    if (former === undefined) return false;
    const servedAtMs = this.#servedAtMs.get(former) ?? Number.NEGATIVE_INFINITY;
    return (
      hasNoClients(former.ownerId) &&
      clock.nowMs() - servedAtMs >= record.instance.leaseMs &&
      record.group === this.#options.registry.unowned.group &&
      renewsAtAnyReplica(record.instance)
    );
  }

  #judge(record: InstanceRecord, result: ProbeResult): void {
    const { registry, clock, random, log } = this.#options;
    const { unowned } = registry;
    const nowMs = clock.nowMs();
    if (this.#isOrphan(record)) this.#adopt(record, nowMs);
    // Stop if the instance's client reconnected during the probe.
    if (!unowned.isSilent(record)) return;
    registry.suspect(record, nowMs);
    if (result.isRefused === true || this.#hasLapsed(record)) unowned.refused(record);
    else if (result.ok || result === UNASKED) unowned.answered(record);
    else unowned.unanswered(record, nowMs);
    const pauseMs = PROBE_AGAIN_MS * (1 - PROBE_JITTER + 2 * PROBE_JITTER * random());
    this.#nextAtMs.set(record, nowMs + pauseMs);
    const instance = `${record.service.key}/${record.id}`;
    log.debug({ instance, detail: result.detail }, "probed an instance without an owner");
  }
}

const ADOPTED =
  "no client claimed instances whose replica is gone; they are kept here as suspect until their clients come or nothing answers there";
