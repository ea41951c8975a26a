import type { ControlPlane } from "../../../src/apps/control-plane/start.ts";
import { RegistrationTimes } from "../../../src/registry/core/registration-dates.ts";
import { ClusterMembers } from "../../../src/replication/cluster-members.ts";
import { Membership } from "../../../src/replication/core/membership.ts";
import { TrackedReplica } from "../../../src/replication/core/tracked-replica.ts";
import { NO_LINK_FAULTS } from "../../support/replication/fake-bus-network.ts";
import { patchGetter, patchMember, SUPERSEDED_BY_EARLIER } from "../breaks.ts";
import type { LedgerEntry } from "../ledger.ts";
import type { PlanStep } from "../plan.ts";
import { replicaOf } from "../replica-actions.ts";
import { SimClient } from "../sim-client.ts";
import type { SimulatedMesh } from "../world.ts";
import type { SimFeature } from "./feature.ts";

/** The tolerance for ordering processes: timestamps are whole milliseconds, and a request takes up to 2 ms. */
const RESOLUTION_MS = 10;

/** A process counts as silent after this part of its lease, by which time it has missed a renewal. */
const SILENT_LEASE_SHARE = 0.5;

type Lives = Set<LedgerEntry["life"]>;

/** Three machines deploy the same instance id in turn. An older process must never supersede a newer process. */
export const PROCESS_ORDER_FEATURE: SimFeature<"redeploy" | "slow_bus" | "moved_client"> = {
  name: "process-order",
  isIn: (seed) => seed % 5 === 1,
  // After these faults, a replica cannot know when a process first registered.
  excludes: ["clock_step", "lost_disk"],
  steps: { redeploy: 40, slow_bus: 4, moved_client: 30 },
  faults: ["slow_bus", "moved_client"],
  breaks: {
    /** Injected bug: replicas mistake heartbeat delay for clock offset. */
    "delay-as-offset": { violation: SUPERSEDED_BY_EARLIER, plant: plantDelayAsOffset },
    /** Injected bug: a replica ignores the registration time in the lease token of an unknown process. */
    "token-date": {
      violation: SUPERSEDED_BY_EARLIER,
      plant: () => plantDates((given) => [given, undefined]),
    },
    /** Injected bug: a replica accepts the registrations that have waited in its sockets during a pause as new. */
    "register-after-pause": {
      violation: SUPERSEDED_BY_EARLIER,
      plant: () => patchMember(Membership.prototype, "recentPauseMs", () => 0),
    },
    /** Injected bug: a superseded process that registers again is treated as the newest process. */
    "return-as-newest": {
      violation: SUPERSEDED_BY_EARLIER,
      plant: () => plantDates((_, claimed) => [undefined, claimed]),
    },
  },
  open(world) {
    const machines = [20, 21, 22].map((n) => new SimClient(world, `c${n}`, "c20"));
    world.clients.push(...machines);
    const silent: Lives = new Set();
    const excused: Lives = new Set();
    const wasSilent = (entry: LedgerEntry): boolean => {
      if (isSilent(world, entry)) silent.add(entry.life);
      return silent.has(entry.life);
    };
    // Sampled as well, because a replica may act on a silence just after it has ended.
    world.eachSecond(() => {
      for (const { registrationId } of world.clients.flatMap((client) => client.views())) {
        const entry = world.ledger.find(registrationId);
        if (entry !== undefined) wasSilent(entry);
      }
    });
    return {
      actions: {
        redeploy: (step) => redeploy(world, machines, step),
        slow_bus: (step) => slowBus(world, step),
        moved_client: ({ who, what }) => world.network.breakOne(`c${20 + (who % 3)}`, what),
      },
      started: (plane, { name }) => checkSupersessions(world, plane, name, excused, wasSilent),
      whyNotConverged: () => whyOlderServes(world),
    };
  },
};

/** Starts a successor process. The old process exits just before that, some seconds later, or never. */
function redeploy(
  world: SimulatedMesh,
  machines: readonly SimClient[],
  { who, what }: PlanStep,
): void {
  const next = machines[who % machines.length];
  const leave = (): void => {
    for (const old of machines) if (old !== next && (what % 5 > 0 || who % 2 === 0)) old.leave(0);
  };
  world.timeline.after(80, () => next?.process.isRunning && next.registerInstance(0, false));
  if (what % 3 === 0) leave();
  else if (what % 3 === 1) world.timeline.after(4 * what, leave);
}

/** Delays all bus messages to one replica by 1 to 4 seconds. */
function slowBus(world: SimulatedMesh, { who, what, durationMs }: PlanStep): boolean {
  const { name } = replicaOf(world, who);
  const others = world.replicas.filter((one) => one.name !== name);
  const links = others.map((one) => world.bus.link(one.name, name));
  world.say(`the bus to ${name} takes ${1_000 + 3 * what} ms for ${durationMs} ms`);
  for (const link of links) link.delayMs = [1_000 + 3 * what, 1_000 + 3 * what];
  world.timeline.after(durationMs, () => {
    for (const link of links) link.delayMs = NO_LINK_FAULTS.delayMs;
  });
  return links.length > 0;
}

/** Process order is checked only with several replicas: a lone replica that crashes has only its last snapshot. */
function isOrderChecked({ replicas }: SimulatedMesh): boolean {
  return replicas.length > 1;
}

function isEarlier(one: LedgerEntry, other: LedgerEntry): boolean {
  return one.life.acceptedAtMs + RESOLUTION_MS < other.life.startedAtMs;
}

/** Whether a replica that accepted the registration no longer hears its client, or is itself not heard by a peer. */
function isSilent({ replicas, timeline }: SimulatedMesh, entry: LedgerEntry): boolean {
  const afterMs = SILENT_LEASE_SHARE * entry.leaseMs;
  const isUnheard = (owner: string): boolean =>
    replicas.some(
      ({ name, process, peers }) =>
        name !== owner && process.isAlive && peers.silentMs(owner) >= afterMs,
    );
  return (
    !entry.isRunning() ||
    [...entry.sessions].some(
      ([owner, { heardAtMs }]) => timeline.nowMs - heardAtMs >= afterMs || isUnheard(owner),
    )
  );
}

/**
 * @param excused processes that were given up or superseded for a true cause. An older process may hold their id.
 * @param wasSilent whether the process really was silent. A replica's suspicion or expiry excuses nothing without that.
 */
function checkSupersessions(
  world: SimulatedMesh,
  plane: ControlPlane,
  name: string,
  excused: Lives,
  wasSilent: (entry: LedgerEntry) => boolean,
): void {
  plane.registry.observe({
    upserted({ instance, isSuspect }) {
      const entry = world.ledger.find(instance.registrationId);
      if (entry !== undefined && isSuspect && wasSilent(entry)) excused.add(entry.life);
    },
    removed({ instance: { registrationId }, service, id, isSuspect }, reason) {
      const entry = world.ledger.find(registrationId);
      if (entry === undefined) return;
      if ((reason === "expired" || isSuspect) && wasSilent(entry)) excused.add(entry.life);
      if (reason !== "superseded" || excused.has(entry.life) || !entry.isRunning()) return;
      // An evicted process has no right to the id, even at replicas that have not received the eviction.
      if (entry.isEvicted) return;
      // A later process superseded this one at another replica, and the updates may arrive here out of order.
      if (world.ledger.rivalsOf(entry).some((rival) => isEarlier(entry, rival))) {
        excused.add(entry.life);
        return;
      }
      // Deferred, because the ledger records a registration only after the registry has processed it.
      queueMicrotask(() => {
        const state = plane.registry.records.stateOf(service.key, id);
        // One message may contain both a later process that has ended and an earlier process that has re-registered.
        const place = state.findIndex((one) => one.registrationId === registrationId);
        const rivals = state
          .slice(0, Math.max(1, place))
          .map((one) => world.ledger.find(one.registrationId));
        if (!rivals.every((rival) => rival && isEarlier(rival, entry))) excused.add(entry.life);
        else if (isOrderChecked(world))
          world.violate(`${registrationId} was superseded at ${name} by an earlier process`);
      });
    },
  });
}

function whyOlderServes(world: SimulatedMesh): string | undefined {
  const views = isOrderChecked(world) ? world.clients.flatMap((client) => client.views()) : [];
  for (const { registrationId, status } of views) {
    const entry = world.ledger.find(registrationId);
    if (status !== "superseded" || entry === undefined) continue;
    const holders = world.ledger.rivalsOf(entry).filter((rival) => {
      return views.some(
        (one) => one.registrationId === rival.registrationId && one.status === "registered",
      );
    });
    const older = holders.find((holder) => isEarlier(holder, entry));
    if (older !== undefined)
      return `${older.registrationId} holds the id of the later ${registrationId}`;
  }
  return undefined;
}

function plantDelayAsOffset(): () => void {
  const repairs = [
    patchMember(TrackedReplica.prototype, "measureRoundTrip", () => undefined),
    patchGetter(ClusterMembers.prototype, "clockOffsetsMs", function () {
      return this.list().map(({ clockOffsetMs }) => clockOffsetMs);
    }),
  ];
  return () => {
    for (const repair of repairs) repair();
  };
}

type Dates = [given: number | undefined, claimed: number | undefined];

function plantDates(changed: (...dates: Dates) => Dates): () => void {
  const { firstOf } = RegistrationTimes.prototype;
  return patchMember(
    RegistrationTimes.prototype,
    "firstOf",
    function (this: RegistrationTimes, given, claimed, ...rest) {
      return firstOf.call(this, ...changed(given, claimed), ...rest);
    },
  );
}
