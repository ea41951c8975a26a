import type { Origin } from "../model/origin.ts";
import { isLive, type ReplicaState } from "../model/replica-state.ts";
import type { Heartbeat, MemberFlags, ReceivedPosition } from "./messages.ts";
import type { StreamCounts } from "./stream-shares.ts";

/** Another replica's state, for operators. */
export interface MemberView {
  readonly origin: Origin;
  readonly state: ReplicaState;
  readonly seq: number;
  /** How far it has received the records of others. */
  readonly received: readonly ReceivedPosition[];
  readonly address: string;
  readonly softwareVersion: string;
  readonly capabilities: readonly string[];
  readonly flags: MemberFlags;
  readonly streams?: StreamCounts | undefined;
  /** Time since its last heartbeat, or since its failure timer was reset. */
  readonly silentMs: number;
  /** Its wall clock minus ours at its last heartbeat; includes the message's latency. */
  readonly clockOffsetMs: number;
  /** The same with the latency allowed for; `undefined` when its last heartbeat had no echo. */
  readonly mostClockOffsetMs?: number;
}

/** Another replica of the cluster, and its last heartbeat. */
export class Member {
  state: ReplicaState = "alive";
  #heartbeat: Heartbeat;
  #heardMs: number;
  #clockOffsetMs: number;
  /** From this replica's heartbeat to the one that echoed it, without the time between. */
  #roundTripMs: number | undefined;

  constructor(heartbeat: Heartbeat, nowMs: number, wallMs: number) {
    this.#heartbeat = heartbeat;
    this.#heardMs = nowMs;
    this.#clockOffsetMs = heartbeat.wallMs - wallMs;
  }

  get origin(): Origin {
    return this.#heartbeat.origin;
  }

  get isLive(): boolean {
    return isLive(this.state);
  }

  silentMs(nowMs: number): number {
    return nowMs - this.#heardMs;
  }

  /** True when its heartbeat reports recent messages of this replica. */
  hears({ replicaId, epoch }: Origin, withinMs: number): boolean {
    return this.#heartbeat.received.some(
      (position) =>
        position.replicaId === replicaId &&
        position.epoch === epoch &&
        position.silentMs < withinMs,
    );
  }

  /** To be called after a heartbeat was taken. */
  timed(heartbeat: Heartbeat, { replicaId, epoch }: Origin, nowMs: number): void {
    if (heartbeat !== this.#heartbeat) return;
    const own = heartbeat.received.find(
      (one) => one.replicaId === replicaId && one.epoch === epoch,
    );
    this.#roundTripMs = own?.echoMs === undefined ? undefined : Math.max(0, nowMs - own.echoMs);
  }

  /** Resets its failure timer. */
  rearm(nowMs: number): void {
    if (this.isLive) this.#heardMs = nowMs;
  }

  /** @returns the resulting state change; heartbeats of an earlier epoch are ignored */
  heard(
    heartbeat: Heartbeat,
    nowMs: number,
    wallMs: number,
  ): "joined" | "restarted" | "alive" | undefined {
    const { epoch } = this.#heartbeat.origin;
    if (heartbeat.origin.epoch < epoch) return undefined;
    const isRestart = heartbeat.origin.epoch > epoch;
    // A late message from before its goodbye.
    if (this.state === "left" && !isRestart) return undefined;
    const before = this.state;
    this.#heartbeat = heartbeat;
    this.#heardMs = nowMs;
    this.#clockOffsetMs = heartbeat.wallMs - wallMs;
    this.state = "alive";
    if (isRestart) return "restarted";
    if (before === "dead") return "joined";
    return before === "suspect" ? "alive" : undefined;
  }

  /** Handles a goodbye. @returns false when it is of an earlier epoch, or a repetition */
  leave(epoch: number): boolean {
    if (epoch < this.#heartbeat.origin.epoch || this.state === "left") return false;
    this.state = "left";
    return true;
  }

  view(nowMs: number): MemberView {
    const { origin, seq, received, address, softwareVersion, capabilities, flags } =
      this.#heartbeat;
    const { state } = this;
    return {
      ...{ origin, state, seq, received, address, softwareVersion, capabilities, flags },
      streams: this.#heartbeat.streams,
      silentMs: this.silentMs(nowMs),
      clockOffsetMs: this.#clockOffsetMs,
      ...(this.#roundTripMs !== undefined && {
        mostClockOffsetMs: this.#clockOffsetMs + this.#roundTripMs,
      }),
    };
  }
}
