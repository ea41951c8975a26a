import type { ReplicaRun } from "../../shared/core/origin.ts";
import { isLive, type ReplicaState } from "../../shared/core/replica-state.ts";
import type { StreamCounts } from "../../shared/streams/core/stream-shares.ts";
import type { Heartbeat, MemberFlags, ReceivedPosition } from "./messages.ts";

export interface MemberView {
  readonly origin: ReplicaRun;
  readonly state: ReplicaState;
  readonly seq: number;
  /** The member's position in the change log of each other replica. */
  readonly received: readonly ReceivedPosition[];
  readonly address: string;
  readonly softwareVersion: string;
  readonly capabilities: readonly string[];
  readonly flags: MemberFlags;
  readonly streams?: StreamCounts | undefined;
  /** The time since the member's last heartbeat, or since its failure timer was reset. */
  readonly silentMs: number;
  /** The member's wall clock minus the local one at the last heartbeat; includes the message's latency. */
  readonly clockOffsetMs: number;
  /** An upper bound: the clock offset plus the round-trip time. `undefined` if the round trip was not measured. */
  readonly mostClockOffsetMs?: number;
}

/** Whether the heartbeat reports a message from the given replica within the last `withinMs`. */
export function hears(
  { received }: Heartbeat,
  { replicaId, epoch }: ReplicaRun,
  withinMs: number,
): boolean {
  return received.some(
    (position) =>
      position.replicaId === replicaId && position.epoch === epoch && position.silentMs < withinMs,
  );
}

export class TrackedReplica {
  state: ReplicaState = "alive";
  #heartbeat: Heartbeat;
  #heardMs: number;
  /** When the last heartbeat arrived. Unlike `#heardMs`, it is not reset with the failure timer. */
  #heartbeatAtMs: number;
  #lowerEpochAtMs = Number.NEGATIVE_INFINITY;
  #clockOffsetMs: number;
  /** The round-trip time of an echoed heartbeat, excluding the time that the member held it. */
  #roundTripMs: number | undefined;

  constructor(heartbeat: Heartbeat, nowMs: number, wallMs: number) {
    this.#heartbeat = heartbeat;
    this.#heardMs = nowMs;
    this.#heartbeatAtMs = nowMs;
    this.#clockOffsetMs = heartbeat.wallMs - wallMs;
  }

  get origin(): ReplicaRun {
    return this.#heartbeat.origin;
  }

  get isLive(): boolean {
    return isLive(this.state);
  }

  silentMs(nowMs: number): number {
    return nowMs - this.#heardMs;
  }

  heartbeatAgeMs(nowMs: number): number {
    return nowMs - this.#heartbeatAtMs;
  }

  hears(replica: ReplicaRun, withinMs: number): boolean {
    return hears(this.#heartbeat, replica, withinMs);
  }

  /** A replica that restarts with a clock in the past uses a lower epoch for some seconds, and accepts clients meanwhile. */
  recordLowerEpoch(nowMs: number): void {
    this.#lowerEpochAtMs = nowMs;
  }

  lowerEpochAgeMs(nowMs: number): number {
    return nowMs - this.#lowerEpochAtMs;
  }

  /** Call after `recordHeartbeat`. */
  measureRoundTrip(heartbeat: Heartbeat, { replicaId, epoch }: ReplicaRun, nowMs: number): void {
    if (heartbeat !== this.#heartbeat) return;
    const own = heartbeat.received.find(
      (one) => one.replicaId === replicaId && one.epoch === epoch,
    );
    this.#roundTripMs = own?.echoMs === undefined ? undefined : Math.max(0, nowMs - own.echoMs);
  }

  /** Resets the member's failure timer. */
  rearm(nowMs: number): void {
    if (this.isLive) this.#heardMs = nowMs;
  }

  /** @returns the resulting state change; heartbeats of an earlier epoch are ignored */
  recordHeartbeat(
    heartbeat: Heartbeat,
    nowMs: number,
    wallMs: number,
  ): "joined" | "restarted" | "alive" | undefined {
    const { epoch } = this.#heartbeat.origin;
    if (heartbeat.origin.epoch < epoch) return undefined;
    const isRestart = heartbeat.origin.epoch > epoch;
    // Ignore a delayed heartbeat that was sent before the member left.
    if (this.state === "left" && !isRestart) return undefined;
    const before = this.state;
    this.#heartbeat = heartbeat;
    this.#heardMs = nowMs;
    this.#heartbeatAtMs = nowMs;
    this.#clockOffsetMs = heartbeat.wallMs - wallMs;
    this.state = "alive";
    if (isRestart) return "restarted";
    if (before === "dead") return "joined";
    return before === "suspect" ? "alive" : undefined;
  }

  /** Marks the member as left. @returns false if the message is a duplicate or from an earlier epoch */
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
      origin,
      state,
      seq,
      received,
      address,
      softwareVersion,
      capabilities,
      flags,
      streams: this.#heartbeat.streams,
      silentMs: this.silentMs(nowMs),
      clockOffsetMs: this.#clockOffsetMs,
      ...(this.#roundTripMs !== undefined && {
        mostClockOffsetMs: this.#clockOffsetMs + this.#roundTripMs,
      }),
    };
  }
}
