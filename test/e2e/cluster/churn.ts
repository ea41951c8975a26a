import { status as Status } from "@grpc/grpc-js";
import type { DrainResponse } from "../../../src/gen/weir/v1/registry.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import {
  instanceKeyOf,
  type RegistrationTruth,
  type TrueRegistration,
} from "../../support/registry/mesh-truth.ts";
import type { Replica } from "../harness/cluster.ts";
import { promisifyUnaryCall } from "../harness/control-plane.ts";
import type { InstanceFleet } from "./fleet.ts";

/** The timer interval, short enough to spread the changes evenly. */
const TICK_MS = 10;

/** The time between an instance's drain and its restart, so that all watchers see the drain first. */
const DRAIN_MS = 1_500;

/** Caps the backlog, so that changes skipped during a fault do not arrive in one burst afterwards. */
const MAX_BACKLOG_S = 0.2;

/** A change made within this time before a partition may not have been replicated. */
const NEWS_MS = 2_000;

/** The number of instances by which a service may grow or shrink from its nominal size. */
const MARGIN = 2;

export interface ChurnOptions {
  readonly truth: RegistrationTruth;
  readonly fleet: InstanceFleet;
  readonly replicas: readonly Replica[];
  /** The services whose instances are changed. */
  readonly services: readonly string[];
  readonly instances: number;
  readonly perSecond: number;
  /** Whether a replica is currently unresponsive. Changes that need such a replica are skipped. */
  readonly isSilent: (replicaId: string) => boolean;
}

/** Generates a steady stream of changes: restarts, takeovers, health changes, scaling and drains. */
export class ChurnGenerator {
  /** The number of changes started. */
  changes = 0;
  /** The number of drains that were rejected or got no response. */
  failedDrains = 0;
  /** The instances that are temporarily excluded from changes, as `SERVICE/ID`. */
  readonly spared = new Set<string>();
  #splitAtMs: number | undefined;
  readonly #options: ChurnOptions;
  readonly #random = seededRandom(4);
  readonly #unhealthy = new Set<string>();
  readonly #busy = new Set<string>();
  #timer: NodeJS.Timeout | undefined;
  #startedAtMs = 0;
  #due = 0;
  #names = 0;

  constructor(options: ChurnOptions) {
    this.#options = options;
  }

  start(): void {
    this.#startedAtMs = performance.now();
    this.#due = this.changes;
    const already = this.changes;
    this.#timer = setInterval(() => {
      const elapsedMs = performance.now() - this.#startedAtMs;
      this.#due = already + (elapsedMs / 1_000) * this.#options.perSecond;
      const missing = Math.min(this.#due - this.changes, this.#options.perSecond * MAX_BACKLOG_S);
      for (let tries = missing; tries >= 1; tries--) this.#change();
    }, TICK_MS);
  }

  stop(): void {
    clearInterval(this.#timer);
  }

  /**
   * Marks the start of a partition. Until `healed`, a new process takes over an id only at a replica that knows the old
   * process. Otherwise the id's last holder would be ambiguous if the new process left during the partition.
   */
  split(): void {
    this.#splitAtMs = performance.now();
  }

  /** Marks the end of a partition, after the replicas have converged. */
  healed(): void {
    this.#splitAtMs = undefined;
    this.spared.clear();
  }

  #change(): void {
    const found = this.#pick();
    if (found === undefined) return;
    const kind = this.#random();
    this.changes++;
    if (kind < 0.35) this.#restart(found);
    else if (kind < 0.55) this.#succeed(found);
    else if (kind < 0.75) this.#flipHealth(found);
    else if (kind < 0.9) this.#scale(found);
    else void this.#drain(found);
  }

  /** Picks a random live instance that is not draining, and whose client is attached to a responsive replica. */
  #pick(): TrueRegistration | undefined {
    const { truth, fleet, services, isSilent } = this.#options;
    const service = services[Math.floor(this.#random() * services.length)] ?? "";
    const live = truth.liveOf(service).filter((one) => {
      const replica = fleet.replicaOf(one);
      const isLeftAlone = this.#busy.has(one.registrationId) || this.spared.has(instanceKeyOf(one));
      return !isLeftAlone && replica !== "" && !isSilent(replica);
    });
    return live[Math.floor(this.#random() * live.length)];
  }

  /** Replaces the process with a new process, which counts as two changes. */
  #restart(old: TrueRegistration): void {
    this.changes++;
    const { fleet } = this.#options;
    fleet.deregister(old);
    fleet.register(fleet.clientOf(old), [this.#next(old)]);
  }

  /** Registers the same id through another client, without stopping the old process. */
  #succeed(old: TrueRegistration): void {
    const { fleet } = this.#options;
    const others = fleet.clientCount - 1;
    const client = (fleet.clientOf(old) + 1 + Math.floor(this.#random() * others)) % (others + 1);
    const replica = fleet.attachedTo(client);
    const isKnownThere = replica === fleet.replicaOf(old) || !this.#isNews(old);
    if (replica === "" || this.#options.isSilent(replica) || !isKnownThere) {
      this.#flipHealth(old);
    } else {
      fleet.register(client, [this.#next(old)]);
    }
  }

  /** Whether the instance changed during the current partition, or shortly before it. */
  #isNews(one: TrueRegistration): boolean {
    if (this.#splitAtMs === undefined) return false;
    return this.#options.truth.isRecent(
      instanceKeyOf(one),
      performance.now() - this.#splitAtMs + NEWS_MS,
    );
  }

  #flipHealth(one: TrueRegistration): void {
    const isHealthy = this.#unhealthy.delete(one.registrationId);
    if (!isHealthy) this.#unhealthy.add(one.registrationId);
    this.#options.fleet.health(one, isHealthy);
  }

  #scale(one: TrueRegistration): void {
    const { truth, fleet, instances } = this.#options;
    const count = truth.liveOf(one.service).length;
    const grows =
      count <= instances - MARGIN || (count < instances + MARGIN && this.#random() < 0.5);
    if (!grows) {
      fleet.deregister(one);
      return;
    }
    const id = `more-${++this.#names}`;
    fleet.register(fleet.clientOf(one), [this.#next({ service: one.service, id })]);
  }

  /** Drains the instance at a random replica, and then restarts it. */
  async #drain(one: TrueRegistration): Promise<void> {
    const { truth, replicas, isSilent } = this.#options;
    const { service, id, registrationId } = one;
    const answering = replicas.filter((replica) => !isSilent(replica.id));
    const replica = answering[Math.floor(this.#random() * answering.length)];
    if (replica === undefined) return;
    this.#busy.add(registrationId);
    truth.touched(one);
    const lease = { service, registrationId, namespace: "default", instanceId: id };
    const deadline = { seconds: 0n, nanos: 0 };
    await promisifyUnaryCall<DrainResponse>((callback) =>
      replica.registry.drain({ lease, deadline }, callback),
    ).catch((error: { code?: number }) => {
      // ABORTED and NOT_FOUND are expected if a new process took over the instance id first.
      if (error.code !== Status.ABORTED && error.code !== Status.NOT_FOUND) this.failedDrains++;
    });
    truth.touched(one);
    setTimeout(() => {
      if (truth.phaseOf(registrationId) === "live") this.#restart(one);
      this.#busy.delete(registrationId);
    }, DRAIN_MS);
  }

  #next({ service, id }: Pick<TrueRegistration, "service" | "id">): TrueRegistration {
    return {
      service,
      id,
      registrationId: `${instanceKeyOf({ service, id }).replace("/", ".")}.${++this.#names}`,
    };
  }
}
