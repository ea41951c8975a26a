import type { ControlPlaneOptions } from "../../src/apps/control-plane/assemble.ts";
import { type ControlPlane, startControlPlane } from "../../src/apps/control-plane/start.ts";
import { updateEncoder } from "../../src/discovery/wire/update.ts";
import type { OpenAttachSession } from "../../src/registry/attach-sessions.ts";
import { ReplicationWire } from "../../src/replication/wire/replication.ts";
import type { ServiceKey } from "../../src/shared/core/names.ts";
import { ClusterSubjects } from "../../src/shared/nats/core/subjects.ts";
import { emptyServerHost, quietLog, testResolver } from "../support/control-plane/control-plane.ts";
import { AttachServerEnd } from "./attach-link.ts";
import { createSimRegistryStore, ReplicaDisk } from "./disks.ts";
import { HeardPeers } from "./heard-peers.ts";
import { PROMISED_DISCONNECT_GRACE_MS } from "./promised-limits.ts";
import { RegistryCheck } from "./registry-check.ts";
import { delayedStoreView } from "./resource-follower.ts";
import { SimBus } from "./sim-bus.ts";
import { simProber } from "./sim-prober.ts";
import { SimProcess } from "./sim-process.ts";
import type { SimWorld } from "./sim-world.ts";
import { WatchServerEnd } from "./watch-link.ts";

/** An inflated endpoint size that yields two endpoints per chunk, so that even small services need several chunks. */
const ENDPOINT_BYTES = 100_000;

const CLUSTER = "simulated";

/** A simulated replica: the production control plane, with a disk that survives restarts. */
export class SimReplica {
  readonly name: string;
  readonly disk = new ReplicaDisk();
  /** The offset of the machine's wall clock. */
  wallStepMs = 0;
  /** The delay between a graceful stop and the next start. */
  restartAfterMs = 0;
  readonly peers: HeardPeers;
  process: SimProcess;
  plane: ControlPlane | undefined;
  readonly #world: SimWorld;
  /** The open Watch streams, with their opening times. */
  #watchers = new Map<WatchServerEnd, number>();
  /** Streams that ended without a goodbye, and when this replica noticed. */
  #lost: { readonly end: WatchServerEnd; readonly atMs: number }[] = [];
  #isStopping = false;

  constructor(world: SimWorld, name: string) {
    this.#world = world;
    this.name = name;
    this.peers = new HeardPeers(world.timeline);
    this.process = new SimProcess(name, world.timeline, () => this.wallStepMs);
  }

  get address(): string {
    return `${this.name}:7400`;
  }

  start(): void {
    const world = this.#world;
    const process = new SimProcess(this.name, world.timeline, () => this.wallStepMs);
    this.process = process;
    this.#watchers = new Map();
    this.#lost = [];
    this.peers.started(this.disk.header?.peers?.map(({ replicaId }) => replicaId) ?? []);
    this.#isStopping = false;
    const journaled = this.disk.journal.flatMap((one) =>
      one.kind === "register" ? one.record : [],
    );
    const restored = [...this.disk.records, ...journaled].map(
      ({ instance }) => instance.registrationId,
    );
    const check = new RegistryCheck(world, this.name, new Set(restored), this.peers);
    const base: ControlPlaneOptions = {
      replicaId: this.name,
      softwareVersion: "simulated",
      clock: process.clock,
      log: quietLog,
      store: createSimRegistryStore(this.disk, process, world),
      resourceStore: delayedStoreView(world.resources, process),
      encoder: { encode: (update) => updateEncoder.encode(update), sizeOf: () => ENDPOINT_BYTES },
      resolver: testResolver,
      host: emptyServerHost,
      settleAfterMs: world.plan.settleAfterMs,
      ...this.#cluster(process),
    };
    const options = world.hooks.reduce((all, hook) => hook.options?.(all, process) ?? all, base);
    const plane = startControlPlane(options);
    this.plane = plane;
    check.follow(plane);
    for (const hook of world.hooks) hook.started?.(plane, process, options);
    world.network.listeners.set(this.name, {
      process,
      accept: (connection) => {
        if (connection.purpose === "attach")
          return new AttachServerEnd(plane, connection, this.#observer);
        const end = new WatchServerEnd(plane, connection, () => this.#left(end));
        this.#watchers.set(end, world.timeline.nowMs);
        return end;
      },
    });
  }

  /** Kills the process instantly, like a power failure. */
  kill(): void {
    this.process.kill();
    this.plane = undefined;
    this.#world.bus.kill(this.name);
    this.#world.network.died(this.process);
    this.#world.ledger.died(this.name, this.disk);
  }

  /**
   * Stops gracefully, as for an upgrade, and restarts `restartAfterMs` later.
   * @returns false if the replica is down or already stopping
   */
  stop(restartAfterMs: number): boolean {
    const { plane, process } = this;
    if (plane === undefined || this.#isStopping) return false;
    this.#isStopping = true;
    this.restartAfterMs = restartAfterMs;
    process.run(() => {
      void plane.stop().then(() => {
        if (this.process !== process || !process.isAlive) return;
        this.kill();
        this.startIn(this.restartAfterMs);
      });
    });
    return true;
  }

  /** Starts the replica after a delay, unless it is already running by then. */
  startIn(afterMs: number): void {
    this.#world.timeline.after(afterMs, () => {
      if (this.plane === undefined) this.start();
    });
  }

  pause(): void {
    this.process.pause();
    this.#world.bus.freeze(this.name);
  }

  resume(): void {
    const { process } = this;
    process.resume();
    this.#world.timeline.after(0, () => {
      if (process.isRunning) this.#world.bus.thaw(this.name);
    });
  }

  /** Whether the replica is shutting down gracefully, and has told its clients to leave. */
  get isStopping(): boolean {
    return this.#isStopping;
  }

  /** The open Watch streams, with their opening times. */
  get watchers(): ReadonlyMap<WatchServerEnd, number> {
    return this.#watchers;
  }

  /** Returns the agents that a drain must wait for (connected or recently lost), with the times when they connected. */
  countedAgents(key: ServiceKey): ReadonlyMap<string, number> {
    const { nowMs } = this.#world.timeline;
    const counted = new Map<string, number>();
    for (const [{ agentId, subscribed }, sinceMs] of this.#watchers) {
      if (subscribed.has(key)) counted.set(agentId, sinceMs);
    }
    for (const { end, atMs } of this.#lost) {
      const isCounted = nowMs - atMs < PROMISED_DISCONNECT_GRACE_MS && end.subscribed.has(key);
      if (isCounted) counted.set(end.agentId, Number.NEGATIVE_INFINITY);
    }
    return counted;
  }

  /** Returns the cluster options. A single replica has none, because it needs no bus. */
  #cluster(process: SimProcess) {
    const { bus, plan, randomOf, timeline, network, listeners } = this.#world;
    if (plan.replicaCount === 1) return {};
    const subjects = new ClusterSubjects(CLUSTER);
    const names = Array.from({ length: plan.replicaCount }, (_, i) => `r${i}`);
    const senders = new Map(names.map((name) => [subjects.of("hb", name), name]));
    const delivered = (subject: string): void => {
      const sender = senders.get(subject);
      if (sender !== undefined) this.peers.heard(sender);
    };
    const violate = (error: unknown): void => {
      const text = error instanceof Error ? (error.stack ?? error.message) : String(error);
      this.#world.violate(`${this.name} threw at a message: ${text}`);
    };
    const cluster = {
      bus: new SimBus(bus.join(this.name), process, timeline, violate, delivered),
      codec: new ReplicationWire(CLUSTER),
      subjects,
      address: this.address,
      random: randomOf(`replica ${this.name}`),
      prober: simProber(network, listeners, process),
    };
    return { cluster };
  }

  readonly #observer = {
    heard: (end: AttachServerEnd): void => {
      end.heardAtMs = this.#world.timeline.nowMs;
    },
    registered: (end: AttachServerEnd, registrationId: string, wanted: string): void => {
      const { ledger } = this.#world;
      if (ledger.find(registrationId) === undefined) ledger.renamed(wanted, registrationId);
      const entry = ledger.find(registrationId);
      if (entry === undefined) return;
      entry.sessions.set(this.name, end);
      entry.life.acceptedAtMs = Math.min(entry.life.acceptedAtMs, this.#world.timeline.nowMs);
    },
    announced: (session: OpenAttachSession): void => {
      for (const hook of this.#world.hooks) hook.announced?.(this.name, session.records());
    },
    out: (registrationId: string): void =>
      this.#world.ledger.recordConfirmedRemoval(registrationId, this.name),
  };

  #left(end: WatchServerEnd): void {
    this.#watchers.delete(end);
    if (!end.isGoodbye) this.#lost.push({ end, atMs: this.#world.timeline.nowMs });
  }
}
