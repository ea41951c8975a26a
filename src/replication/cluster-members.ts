import type { ReplicaRun } from "../shared/core/origin.ts";
import { isLive, type ReplicaState } from "../shared/core/replica-state.ts";
import type { ReplicaAddress } from "../shared/grpc/client/destination.ts";
import type { Log } from "../shared/log/log.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { provenOffsetMs } from "./core/clock-offset.ts";
import { Membership, type MembershipChange } from "./core/membership.ts";
import type { Heartbeat, ReplicaControlMessage } from "./core/messages.ts";
import type { MemberView } from "./core/tracked-replica.ts";

/** The time after which a peer counts as silent. It allows for two lost heartbeats, which are sent every second. */
const SILENT_AFTER_MS = 3_000;

/** A replica that has been dead for this long is assumed to have no clients: no partition goes unnoticed that long. */
const GIVEN_UP_AFTER_MS = 600_000;

export interface MemberEvents {
  /** Called when a newer process has this replica's id. This process must stop. */
  fenced(reason: string): void;
  /** Called after such a long loss of contact that this replica may have missed removals permanently. */
  stale(): void;
  /** Called after a pause or isolation, when peers that seem silent may in fact have sent heartbeats. */
  renewed(): void;
}

export class ClusterMembers {
  readonly membership: Membership;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #listeners: MemberEvents[] = [];
  /** Each observer learns of the changes of the other replicas. */
  readonly observers = new Set<(change: MembershipChange["kind"], replicaId: string) => void>();
  #wasConnected = false;

  constructor(self: ReplicaRun, clock: Clock, log: Log, retentionMs?: number) {
    this.membership = new Membership(self, clock.nowMs(), retentionMs);
    this.#clock = clock;
    this.#log = log;
  }

  /** Must be called before the first heartbeat. */
  listen(listener: MemberEvents): void {
    this.#listeners.push(listener);
  }

  list(): MemberView[] {
    const nowMs = this.#clock.nowMs();
    const ownMs = this.#clock.wallMs() - nowMs;
    return this.membership.members(nowMs).map(({ mostClockOffsetMs: mostMs, ...view }) => {
      const leastMs = view.clockOffsetMs;
      const offsetMs = provenOffsetMs({ leastMs, mostMs: mostMs ?? leastMs }, ownMs);
      return { ...view, clockOffsetMs: offsetMs };
    });
  }

  /** Returns the client addresses of the other replicas, omitting those that are leaving or unreachable. */
  addresses(): ReplicaAddress[] {
    // An isolated replica also lists suspect peers, because it cannot tell which of them are reachable.
    const { isIsolated } = this.membership;
    const isThere = (state: ReplicaState) =>
      state === "alive" || (isIsolated && state === "suspect");
    return this.list()
      .filter(({ state, flags, address }) => isThere(state) && !flags.isLeaving && address)
      .map(({ origin: { replicaId }, address }) => ({ replicaId, address }));
  }

  /** The clock offsets of the live peers. May include the last lost peer, so that the median has an odd input count. */
  get clockOffsetsMs(): number[] {
    const nowMs = this.#clock.nowMs();
    const ownMs = this.#clock.wallMs() - nowMs;
    const all = this.membership.members(nowMs).sort((a, b) => a.silentMs - b.silentMs);
    const live = all.filter(({ state }) => isLive(state));
    const gone = all.filter(({ state }) => !isLive(state)).slice(0, live.length % 2);
    return [...live, ...gone].map(({ clockOffsetMs: leastMs, mostClockOffsetMs: mostMs }) =>
      provenOffsetMs({ leastMs, mostMs }, ownMs),
    );
  }

  /** False while clients may be connected to a replica that this replica cannot reach. */
  get hearsAll(): boolean {
    if (this.membership.isIsolated) return false;
    return this.list().every((one) => one.state === "left" || !isSilent(one) || isLongSilent(one));
  }

  /** A live peer that is nearly out of memory. */
  get lowOnMemoryId(): string | undefined {
    const members = this.membership.members(this.#clock.nowMs());
    return members.find(({ state, flags }) => state === "alive" && flags.isLowOnMemory)?.origin
      .replicaId;
  }

  /** The time since a peer last fell silent or began a new run. An epoch is the wall time at which its run began. */
  get stoppedAgoMs(): number {
    const wallMs = this.#clock.wallMs();
    const agesMs = this.list().map((one) =>
      isSilent(one) ? one.silentMs : wallMs + one.clockOffsetMs - one.origin.epoch,
    );
    return Math.min(...agesMs.filter((ageMs) => ageMs >= 0));
  }

  get recentPauseMs(): number {
    return this.membership.recentPauseMs(this.#clock.nowMs());
  }

  get hearsAny(): boolean {
    return !this.membership.isIsolated && this.list().some(({ state }) => state === "alive");
  }

  heard(heartbeat: Heartbeat): void {
    // Measure the offset from the monotonic clock, because the wall clock may be adjusted before the next heartbeat.
    const nowMs = this.#clock.nowMs();
    this.#apply(this.membership.handleHeartbeat(heartbeat, nowMs, nowMs));
  }

  left(control: ReplicaControlMessage): void {
    this.#apply(this.membership.handleLeave(control));
  }

  busChanged(isConnected: boolean): void {
    this.#wasConnected ||= isConnected;
    this.#apply(this.membership.busChanged(isConnected, this.#clock.nowMs()));
  }

  tick(): void {
    this.#apply(this.membership.tick(this.#clock.nowMs()));
  }

  #apply(changes: readonly MembershipChange[]): void {
    for (const change of changes) {
      this.#say(change);
      this.#follow(change);
      if ("member" in change)
        for (const observe of this.observers) observe(change.kind, change.member.replicaId);
    }
  }

  #follow(change: MembershipChange): void {
    const { kind } = change;
    if (kind === "fenced") this.#tell((listener) => listener.fenced(FENCED));
    else if (kind === "stale") this.#tell((listener) => listener.stale());
    else if (kind === "paused" || kind === "connected")
      this.#tell((listener) => listener.renewed());
  }

  #tell(event: (listener: MemberEvents) => void): void {
    for (const listener of this.#listeners) event(listener);
  }

  #say(change: MembershipChange): void {
    const fields = "member" in change ? change.member : { change: change.kind };
    // Every start begins without a connection, which is not worth a log line.
    if (change.kind === "isolated" && !this.#wasConnected) return;
    const [level, text] = NEWS[change.kind];
    this.#log[level](fields, text);
  }
}

export function isSilent({ silentMs }: MemberView): boolean {
  return silentMs > SILENT_AFTER_MS;
}

export function isLongSilent({ silentMs }: { readonly silentMs: number }): boolean {
  return silentMs > GIVEN_UP_AFTER_MS;
}

const FENCED =
  "another process runs with this replica's id and is newer; this one stops. Give each replica an id of its own with --replica-id";

const NEWS: Readonly<
  Record<MembershipChange["kind"], readonly ["info" | "warn" | "error", string]>
> = {
  joined: ["info", "a replica joined"],
  restarted: ["info", "a replica restarted"],
  suspect: ["warn", "a replica is silent; its instances stay as they are"],
  alive: ["info", "a replica is heard again"],
  dead: ["warn", "a replica is gone; its instances stay until their clients attach elsewhere"],
  left: ["info", "a replica said goodbye"],
  fenced: ["error", FENCED],
  duplicate: [
    "error",
    "another process runs with this replica's id; it is older and will stop. Give each replica an id of its own with --replica-id",
  ],
  isolated: ["warn", "this replica hears too few others: it declares none dead until that ends"],
  connected: ["info", "this replica hears enough others again"],
  stale: ["warn", "out of contact for over half an hour: reloading the other replicas' records"],
  paused: ["warn", "this process was paused: failure timers were reset"],
};
