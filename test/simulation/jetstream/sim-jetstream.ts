import type { StreamMessage } from "../../../src/apps/control-plane/resources/ports/bucket-stream.ts";
import type { World } from "../world.ts";
import { bytesOf, type StreamContent } from "./sim-stream.ts";

const OF_WORLD = new WeakMap<World, SimJetStream>();

/** The one that all features of a world share. */
export function jetStreamOf(world: World): SimJetStream {
  const jetStream = OF_WORLD.get(world) ?? new SimJetStream(world);
  OF_WORLD.set(world, jetStream);
  return jetStream;
}

/** The storage of NATS, with the stream of resources and the leader's cell. `jetstream-link.ts` is a replica's way to it. */
export class SimJetStream {
  /** Most are too small for replicas to measure, because large specs cost time. */
  capacityBytes: number;
  /** As for a stream of an earlier release, and a server before 2.10.4, in some seeds. */
  readonly allowsRemoval: boolean;
  readonly miscountsTrimming: boolean;
  stream: StreamContent | undefined;
  cell: { readonly revision: number; readonly value: string } | undefined;
  /** Times until which there is no leader, answers are lost, and other streams have all storage. */
  readonly faultsUntilMs = { election: 0, answers: 0, storage: 0 };
  /** When a request last failed for another reason than the size of Weir's own data. */
  disturbedAtMs = Number.NEGATIVE_INFINITY;
  /** Counts the times that an operator replaced the stream, which ends its watches without notice. */
  replacedCount = 0;
  readonly onStored = new Set<(message: StreamMessage) => void>();
  /** Of connections: they break when NATS restarts. */
  readonly onRestart = new Set<() => void>();
  readonly #world: World;

  constructor(world: World) {
    this.#world = world;
    this.capacityBytes = world.random() < 0.15 ? 1_400_000 : 100_000;
    this.allowsRemoval = world.random() < 0.5;
    this.miscountsTrimming = world.random() < 0.5;
  }

  /** A server accepts the message that takes it over its limit, and none after it. */
  get isFull(): boolean {
    if (!this.has("storage")) return bytesOf(this.stream?.messages ?? []) > this.capacityBytes;
    this.disturbedAtMs = this.#world.timeline.nowMs;
    return true;
  }

  has(fault: keyof SimJetStream["faultsUntilMs"]): boolean {
    return this.#world.timeline.nowMs < this.faultsUntilMs[fault];
  }

  /** Each replica has a NATS server beside it, which needs a majority of the others; the first one breaks a tie. */
  answers(name: string): boolean {
    const { replicas, bus } = this.#world;
    const reached = replicas.filter(
      (other) =>
        other.name === name ||
        !(bus.link(name, other.name).isCut || bus.link(other.name, name).isCut),
    );
    const votes = reached.length + (reached[0] === replicas[0] ? 0.25 : 0);
    return !this.has("election") && votes > replicas.length / 2;
  }

  /** @param isRestart of the servers; otherwise only the stream is replaced */
  replace(stream: StreamContent | undefined, isRestart: boolean): void {
    this.stream = stream;
    this.replacedCount++;
    this.disturbedAtMs = this.#world.timeline.nowMs;
    if (isRestart) for (const listener of [...this.onRestart]) listener();
  }
}
