import type { StreamMessage } from "../../../src/apps/control-plane/resources/bucket-stream.ts";
import type { SimulatedMesh } from "../world.ts";
import { type StreamContent, storedBytesOf } from "./sim-stream.ts";

const OF_WORLD = new WeakMap<SimulatedMesh, SimJetStream>();

/** Returns the JetStream that all features of a world share. */
export function jetStreamOf(world: SimulatedMesh): SimJetStream {
  return OF_WORLD.getOrInsertComputed(world, () => new SimJetStream(world));
}

/** Simulated NATS storage: the resource stream and the leader lease. Replicas access it via `JetStreamLink`. */
export class SimJetStream {
  /** The storage capacity. In most seeds it is too small for replicas to measure, because large specs slow the run. */
  capacityBytes: number;
  /** This flag and `miscountsTrimming` vary by seed, to cover streams of older releases and NATS before 2.10.4. */
  readonly allowsRemoval: boolean;
  readonly miscountsTrimming: boolean;
  stream: StreamContent | undefined;
  cell: { readonly revision: number; readonly value: string } | undefined;
  /** When each fault ends: no JetStream leader, lost responses, and storage used up by other streams. */
  readonly faultsUntilMs = { election: 0, answers: 0, storage: 0 };
  /** When a request last failed for any reason other than Weir's own data filling the store. */
  disturbedAtMs = Number.NEGATIVE_INFINITY;
  /** Counts the times that an operator replaced the stream, which ends its watches without notice. */
  replacedCount = 0;
  readonly onStored = new Set<(message: StreamMessage) => void>();
  /** Listeners that drop their connection when NATS restarts. */
  readonly onRestart = new Set<() => void>();
  readonly #world: SimulatedMesh;

  constructor(world: SimulatedMesh) {
    this.#world = world;
    const random = world.randomOf("jetstream");
    this.capacityBytes = random() < 0.15 ? 1_400_000 : 100_000;
    this.allowsRemoval = random() < 0.5;
    this.miscountsTrimming = random() < 0.5;
  }

  /** Like NATS, accepts the message that exceeds the capacity, and rejects all later messages. */
  get isFull(): boolean {
    if (!this.has("storage"))
      return storedBytesOf(this.stream?.messages ?? []) > this.capacityBytes;
    this.disturbedAtMs = this.#world.timeline.nowMs;
    return true;
  }

  has(fault: keyof SimJetStream["faultsUntilMs"]): boolean {
    return this.#world.timeline.nowMs < this.faultsUntilMs[fault];
  }

  /** Whether the replica's local NATS server can respond, which needs a majority. The first server breaks ties. */
  canRespondTo(name: string): boolean {
    const { replicas, bus } = this.#world;
    const reached = replicas.filter(
      (other) =>
        other.name === name ||
        !(bus.link(name, other.name).isCut || bus.link(other.name, name).isCut),
    );
    const votes = reached.length + (reached[0] === replicas[0] ? 0.25 : 0);
    return !this.has("election") && votes > replicas.length / 2;
  }

  /** Replaces the stream. @param isRestart whether the NATS servers restart too */
  replace(stream: StreamContent | undefined, isRestart: boolean): void {
    this.stream = stream;
    this.replacedCount++;
    this.disturbedAtMs = this.#world.timeline.nowMs;
    if (isRestart) for (const listener of [...this.onRestart]) listener();
  }
}
