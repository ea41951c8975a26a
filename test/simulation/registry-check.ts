import type { ControlPlane } from "../../src/apps/control-plane/start.ts";
import type { ServiceView } from "../../src/discovery/core/service-view.ts";
import type { Follower } from "../../src/discovery/follower.ts";
import type { Endpoint, RemovalReason } from "../../src/shared/core/endpoint.ts";
import type { InstanceId, ServiceKey } from "../../src/shared/core/names.ts";
import type { HeardPeers } from "./heard-peers.ts";
import type { LedgerEntry } from "./ledger.ts";
import { PROMISED_EXPIRY_BUDGET, PROMISED_UNREACHABLE_AFTER_MS } from "./promised-limits.ts";
import type { SimWorld } from "./sim-world.ts";

/** The rounding tolerance between the replica's clock and the checker's clock over the budget window. */
const ROUNDING_MS = 1;

/**
 * Checks the changes that one replica publishes to agents: every removal has a true cause, and no deregistered instance
 * reappears.
 */
export class RegistryCheck implements Follower {
  readonly #world: SimWorld;
  readonly #name: string;
  readonly #peers: HeardPeers;
  readonly #startedAtMs: number;
  readonly #listed = new Map<ServiceKey, Map<InstanceId, Endpoint>>();
  /** Registrations that this process found on its disk. */
  readonly #restored: ReadonlySet<string>;
  /** The expiries that this replica decided, to check against the expiry budget. */
  #expiries: { readonly atMs: number; readonly key: string }[] = [];

  constructor(world: SimWorld, name: string, restored: ReadonlySet<string>, peers: HeardPeers) {
    this.#world = world;
    this.#name = name;
    this.#restored = restored;
    this.#peers = peers;
    this.#startedAtMs = world.timeline.nowMs;
  }

  follow({ discovery }: ControlPlane): void {
    discovery.follow(this);
    for (const view of discovery.views()) this.changed(view, view.version);
  }

  changed(view: ServiceView, before: number): boolean {
    const former = this.#listed.get(view.key) ?? new Map<InstanceId, Endpoint>();
    const listed = new Map<InstanceId, Endpoint>();
    this.#listed.set(view.key, listed);
    for (const endpoint of view.endpoints()) {
      listed.set(endpoint.id, endpoint);
      const isKnown = former.get(endpoint.id)?.registrationId === endpoint.registrationId;
      if (!isKnown) this.#arrived(view.key, endpoint);
    }
    const { removals } = view.delta(before, true);
    let hasExpired = false;
    for (const [id, known] of former) {
      const { registrationId } = known;
      if (listed.get(id)?.registrationId === registrationId) continue;
      const removal = removals.find((one) => one.id === id);
      const isReplaced = listed.has(id) || removal?.registrationId !== registrationId;
      const reason = isReplaced ? "superseded" : removal.reason;
      if (this.#gone(view.key, known, reason)) hasExpired = true;
    }
    if (hasExpired) this.#checkBudget(view.key, listed.size);
    return true;
  }

  #arrived(key: ServiceKey, { registrationId }: Endpoint): void {
    this.#world.say(`${this.#name} has ${key}/${registrationId}`);
    const entry = this.#world.ledger.find(registrationId);
    if (entry?.isOut && entry.rememberedBy.has(this.#name)) {
      this.#world.violate(
        `${registrationId} is back at ${this.#name}, which knew that it was deregistered`,
      );
    }
  }

  /** Checks a removal. @returns true for an expiry by this replica that counts against the expiry budget */
  #gone(key: ServiceKey, endpoint: Endpoint, reason: RemovalReason): boolean {
    const { registrationId } = endpoint;
    const entry = this.#world.ledger.find(registrationId);
    if (entry === undefined) return false;
    this.#world.say(`${this.#name} lost ${registrationId}: ${reason}`);
    const isDecision = reason === "expired" && !entry.hasExpired && this.#isSilent(entry, endpoint);
    if (!isDecision && !this.#isTrue(reason, entry)) {
      this.#world.violate(
        `${registrationId} was removed from ${this.#name} as ${reason}, which is not true`,
      );
    }
    if (reason !== "expired") this.#world.ledger.ended(registrationId, this.#name);
    if (isDecision) entry.hasExpired = true;
    // The limit on expiries covers only instances that are still running, but whose client or network is silent.
    const isCounted = isDecision && entry.isRunning() && !entry.isEvicted;
    if (isCounted) this.#expiries.push({ atMs: this.#world.timeline.nowMs, key });
    return isCounted;
  }

  #isTrue(reason: RemovalReason, entry: LedgerEntry): boolean {
    switch (reason) {
      case "deregistered":
        return entry.isLeaving;
      case "evicted":
        return entry.isEvicted;
      case "superseded":
        return this.#world.ledger.hasRival(entry);
      case "expired":
        // Any earlier valid expiry counts. It may arrive here late, or the replica that decided it may have lost its
        // disk. An evicted registration gets no heartbeats, so a stale copy of it expires too.
        return entry.hasExpired || entry.isEvicted || !entry.isRunning();
    }
  }

  /** Whether this replica may expire the entry: its client is dead, or has been silent for a whole lease. */
  #isSilent(entry: LedgerEntry, endpoint: Endpoint): boolean {
    if (!entry.isRunning()) return true;
    if (this.#isUnreachable(entry, endpoint)) return true;
    const heardAtMs = entry.sessions.get(this.#name)?.heardAtMs ?? 0;
    const isOfThisLife = heardAtMs >= this.#startedAtMs;
    if (!isOfThisLife && !this.#restored.has(entry.registrationId)) return false;
    const sinceMs = Math.max(heardAtMs, this.#startedAtMs);
    return this.#world.timeline.nowMs - sinceMs >= entry.leaseMs;
  }

  /** Whether the client has been silent at all replicas for a lease plus the time that an adopting replica probes it. */
  #isUnreachable({ sessions, leaseMs }: LedgerEntry, { address, ports }: Endpoint): boolean {
    const { network, listeners } = this.#world;
    const machine = listeners.find(address.value, ports[0]?.port ?? 0)?.name;
    const isCutOff =
      machine !== undefined &&
      (network.link(this.#name, machine).isCut || network.link(machine, this.#name).isCut);
    // A replica that reaches neither the machine nor its replica cannot tell them from dead ones, and may remove the
    // instance provisionally. The client's silence then counts from the last heartbeat of that other replica.
    const heardAtMs = [...sessions].map(([replica, session]) =>
      isCutOff && replica !== this.#name
        ? Math.min(session.heardAtMs, this.#peers.heardAtMs(replica))
        : session.heardAtMs,
    );
    const sinceMs = Math.max(this.#startedAtMs, ...heardAtMs);
    return this.#world.timeline.nowMs - sinceMs >= leaseMs + PROMISED_UNREACHABLE_AFTER_MS;
  }

  #checkBudget(key: ServiceKey, listedCount: number): void {
    const { nowMs } = this.#world.timeline;
    const { windowMs, fleetShare, fleetMinimum, serviceShare } = PROMISED_EXPIRY_BUDGET;
    this.#expiries = this.#expiries.filter(({ atMs }) => nowMs - atMs < windowMs - ROUNDING_MS);
    const gone = this.#expiries.length;
    const count = [...this.#listed.values()].reduce((sum, { size }) => sum + size, 0);
    const budget = Math.max(fleetMinimum, (count + gone) * fleetShare);
    if (gone > budget) this.#world.violate(`${gone} instances expired within a minute`);
    const lost = this.#expiries.filter((one) => one.key === key).length;
    if (lost > (listedCount + lost) * serviceShare) {
      this.#world.violate(`${lost} of ${key} expired within a minute`);
    }
  }
}
