import type { Random } from "../../../src/core/model/random.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { RECOVERY_MS, SPREAD_MS } from "./checker/timeline.ts";

/** Each has a replica, a NATS server and a caller, on three machines. */
export const ZONES = [0, 1, 2] as const;

const NETWORK_FAULTS = [
  "cut-replica-from-nats",
  "cut-replica-from-all",
  "split-nats-with-replica",
  "split-zone",
  "split-all-zones",
  "drop-into-zone",
  "drop-out-of-zone",
  "cut-one-nats-route",
  "kill-all-nats",
] as const;

const REPLICA_FAULTS = [
  "kill-replica",
  "stop-replica",
  "pause-replica",
  "wipe-replica",
  "kill-all-replicas",
  "restore-replica",
  "clone-replica",
  "rename-all-replicas",
  "move-replica",
  "fill-replica-disk",
] as const;

const OTHER_FAULTS = [
  "kill-nats",
  "pause-nats",
  "wipe-nats",
  "kill-caller",
  "clock-ahead",
  "clock-behind",
  "clock-months-ahead",
  "clock-months-behind",
] as const;

/** Those in which a minority still has NATS, and so takes the others for dead in the end. */
const LONG_FAULTS = ["split-nats-with-replica", "split-zone", "drop-out-of-zone"] as const;

/** What can be done to the mesh; `faults.ts` does it. */
export const FAULT_KINDS = [
  ...NETWORK_FAULTS,
  ...REPLICA_FAULTS,
  ...OTHER_FAULTS,
  "rebuild-cluster" as const,
];

/** One of them. */
export type FaultKind = (typeof FAULT_KINDS)[number];

/** One fault of a run. */
export interface PlannedFault {
  readonly kind: FaultKind;
  readonly zone: number;
  /** Since the start of the first one. */
  readonly atMs: number;
  readonly forMs: number;
  /** A self-managed cluster must first have recovered from all earlier faults. */
  readonly awaitsRedundancy?: boolean;
}

/** Shorter than a lease; longer; until a replica counts as dead; until Consul deregisters what is critical. */
const DURATIONS_MS = [6_000, 20_000, 20_000, 50_000, 100_000];

/** Five minutes until a minority takes the others for dead, and then as long as Consul needs to deregister. */
const LONG_MS = 400_000;

/** After it, all that came before is owed. */
const CALM_MS = RECOVERY_MS + SPREAD_MS + 2_000;

/** The next fault meets the recovery from the last one. */
const HASTY_MS = 4_000;

const GAPS_MS = [CALM_MS, CALM_MS, HASTY_MS, HASTY_MS];

/** A zone is split off, and meanwhile its replica is restored from a backup. */
export const SMALL_SCHEDULE: readonly PlannedFault[] = [
  { kind: "split-zone", zone: 0, atMs: 0, forMs: 15_000 },
  { kind: "restore-replica", zone: 0, atMs: 5_000, forMs: 2_000 },
];

/** Schedules that have found bugs. They are fixed, because a new kind of fault changes what a seed generates. */
const KEPT_SCHEDULES: Readonly<Record<number, readonly PlannedFault[]>> = {
  // A replica that started with its clock months ahead stayed excluded.
  4711: [
    { kind: "cut-replica-from-all", zone: 2, atMs: 0, forMs: 6000 },
    { kind: "clone-replica", zone: 2, atMs: 2434, forMs: 851 },
    { kind: "clock-months-behind", zone: 2, atMs: 2784, forMs: 823 },
    { kind: "split-all-zones", zone: 1, atMs: 10000, forMs: 50000 },
    { kind: "kill-all-replicas", zone: 1, atMs: 26915, forMs: 25256 },
    { kind: "kill-caller", zone: 1, atMs: 10757, forMs: 26010 },
    { kind: "split-zone", zone: 1, atMs: 95000, forMs: 20000 },
    { kind: "wipe-replica", zone: 1, atMs: 98299, forMs: 9130 },
    { kind: "clock-ahead", zone: 1, atMs: 100810, forMs: 8528 },
    { kind: "cut-replica-from-nats", zone: 0, atMs: 119000, forMs: 100000 },
    { kind: "kill-all-replicas", zone: 1, atMs: 169450, forMs: 34075 },
    { kind: "clock-months-ahead", zone: 1, atMs: 166853, forMs: 41723 },
    { kind: "split-nats-with-replica", zone: 2, atMs: 254000, forMs: 20000 },
    { kind: "stop-replica", zone: 2, atMs: 259424, forMs: 8768 },
    { kind: "pause-nats", zone: 2, atMs: 260481, forMs: 9685 },
  ],
};

/** Faults that cost a self-managed cluster one NATS server until it has recovered, with their milder substitutes. */
const MEMBER_LOSSES: Partial<Record<FaultKind, FaultKind>> = {
  "wipe-nats": "kill-nats",
  "wipe-replica": "kill-replica",
  "restore-replica": "kill-replica",
  "move-replica": "kill-replica",
  "rebuild-cluster": "kill-all-replicas",
};

/** The usual duration of a rebuild, which takes the place of the longest episode. */
const REBUILD_MS = 50_000;

/**
 * The faults of a seed. Every third one, from 2 on, has a partition that outlasts every timeout. With self-managed
 * NATS, every multiple of three begins with a rebuild of the cluster.
 */
export function scheduleOf(seed: number, hasOwnNats = false): readonly PlannedFault[] {
  const kept = KEPT_SCHEDULES[seed];
  if (kept !== undefined) return kept;
  const random = seededRandom(seed);
  if (seed % 3 === 2) return longPartition(random);
  const faults = hasOwnNats && seed % 3 === 0 ? afterRebuild(random, seed) : episodes(random, seed);
  return survivable(faults, hasOwnNats);
}

function afterRebuild(random: Random, seed: number): PlannedFault[] {
  const later = episodes(random, seed, DURATIONS_MS.slice(0, -1));
  return [
    { kind: "rebuild-cluster", zone: pick(random, ZONES), atMs: 0, forMs: REBUILD_MS },
    ...later.map((fault) => ({ ...fault, atMs: fault.atMs + REBUILD_MS + CALM_MS })),
  ];
}

/**
 * Three NATS servers survive the loss of one at a time, so a calm period must separate two losses. Only one replica
 * moves, because join tokens and the callers' settings hold the original addresses.
 */
function survivable(faults: readonly PlannedFault[], hasOwnNats: boolean): PlannedFault[] {
  let isDegraded = false;
  let hasMoved = false;
  let repairedAtMs = 0;
  return faults.map((fault) => {
    const hasRecovered = isDegraded && fault.atMs >= repairedAtMs + CALM_MS;
    if (hasRecovered) isDegraded = false;
    repairedAtMs = Math.max(repairedAtMs, fault.atMs + fault.forMs);
    const milder = MEMBER_LOSSES[fault.kind];
    if (milder === undefined)
      return hasRecovered && hasOwnNats ? { ...fault, awaitsRedundancy: true } : fault;
    const isLoss = hasOwnNats || fault.kind === "wipe-nats";
    const isMove = fault.kind === "move-replica";
    if ((isLoss && isDegraded) || (isMove && hasMoved)) return { ...fault, kind: milder };
    isDegraded ||= isLoss;
    hasMoved ||= isMove;
    return fault;
  });
}

/** One of them, by chance. */
export function pick<T>(random: Random, choices: readonly T[]): T {
  return choices[Math.floor(random() * choices.length)] as T;
}

/** In each, the network fails; within that a replica does, and something else. */
function episodes(random: Random, seed: number, durationsMs = DURATIONS_MS): PlannedFault[] {
  const formerSeeds = seed - Math.floor(seed / 3);
  const gapsMs = shuffled(random, GAPS_MS);
  let nextMs = 0;
  return shuffled(random, durationsMs).flatMap((forMs, episode) => {
    const turn = formerSeeds * DURATIONS_MS.length + episode;
    const outer = {
      kind: dealt(NETWORK_FAULTS, turn),
      zone: pick(random, ZONES),
      atMs: nextMs,
      forMs,
    };
    nextMs += forMs + (gapsMs[episode] ?? 0);
    return [
      outer,
      ...[dealt(REPLICA_FAULTS, turn), dealt(OTHER_FAULTS, turn)]
        // Two faults of one NATS server would repair each other.
        .filter((kind) => outer.kind !== "kill-all-nats" || !kind.endsWith("-nats"))
        .map((kind) => within(random, outer, kind)),
    ];
  });
}

/** As from a deck that is shuffled whenever it is used up: a few seeds in a row have every kind. */
function dealt<T>(deck: readonly T[], turn: number): T {
  return shuffled(seededRandom(Math.floor(turn / deck.length)), deck)[turn % deck.length] as T;
}

function shuffled<T>(random: Random, items: readonly T[]): T[] {
  const keyed = items.map((item) => ({ item, key: random() }));
  return keyed.sort((a, b) => a.key - b.key).map(({ item }) => item);
}

function longPartition(random: Random): PlannedFault[] {
  const outer = {
    kind: pick(random, LONG_FAULTS),
    zone: pick(random, ZONES),
    atMs: 0,
    forMs: LONG_MS,
  };
  // Early, and in the majority: a restart of the minority would start its five minutes anew.
  const early = { ...outer, forMs: 50_000 };
  const zone = (outer.zone + pick(random, [1, 2])) % ZONES.length;
  const ofReplica = ["kill-replica", "pause-replica", "restore-replica"] as const;
  const others = OTHER_FAULTS.filter((kind) => !kind.endsWith("-nats"));
  return [
    outer,
    { ...within(random, early, pick(random, ofReplica)), zone },
    within(random, outer, pick(random, others)),
  ];
}

function within(random: Random, outer: PlannedFault, kind: FaultKind): PlannedFault {
  const afterMs = Math.round(random() * outer.forMs * 0.6);
  const forMs = Math.round((0.1 + 0.9 * random()) * (outer.forMs - afterMs));
  const zone = random() < 0.5 ? outer.zone : pick(random, ZONES);
  return { kind, zone, atMs: outer.atMs + afterMs, forMs };
}
