import { setTimeout as delay } from "node:timers/promises";
import type { SimulatedMachine } from "../cluster/network.ts";
import type { Caller } from "./callers.ts";
import type { FaultRecord } from "./history.ts";
import type { NemesisMesh } from "./mesh.ts";
import { rebuildCluster } from "./rebuild.ts";
import type { FaultKind, PlannedFault } from "./schedule.ts";
import type { Backups } from "./security/backups.ts";
import type { CredentialProber } from "./security/probes.ts";
import type { Zone } from "./zones.ts";

/** A forward clock skew that exceeds every lease, but not a certificate's lifetime. */
const AHEAD_SECONDS = 3_600;

/** A backward clock skew within the ten minutes by which certificates are backdated. */
const BEHIND_SECONDS = 480;

/** A clock skew that exceeds the lifetime of every certificate and token, plus the 30-day renewal grace period. */
const MONTHS_SECONDS = 75 * 86_400;

interface FaultContext {
  readonly mesh: NemesisMesh;
  readonly callers: readonly Caller[];
  readonly probes: CredentialProber;
  readonly backups: Backups;
}

interface Target extends FaultContext {
  readonly zone: Zone;
  readonly others: readonly Zone[];
  /** Resolves when the fault's planned duration has elapsed. */
  readonly hold: () => Promise<void>;
}

/** Injects a fault, holds it, and repairs it. @returns the affected callers and replicas */
type Fault = (
  target: Target,
) => Promise<Omit<FaultRecord, "name" | "startMs" | "endMs"> | undefined>;

/** A one-way network block: packets from the machines in `from` do not reach those in `to`. */
type Cut = readonly [
  from: readonly Pick<SimulatedMachine, "ip">[],
  to: readonly SimulatedMachine[],
];

const control = ({ replica, spareMachine }: Zone) => [replica.machine, spareMachine];
const whole = (zone: Zone) => [...control(zone), zone.callerMachine];
const apart = (a: readonly SimulatedMachine[], b: readonly SimulatedMachine[]): Cut[] => [
  [a, b],
  [b, a],
];

const FAULTS: Readonly<Record<FaultKind, Fault>> = {
  "cut-replica-from-nats": partition(({ mesh, zone }) =>
    apart(
      [zone.replica.machine],
      mesh.zones
        .map(({ natsMachine }) => natsMachine)
        .filter((one) => one !== zone.replica.machine),
    ),
  ),
  "cut-replica-from-all": partition(({ mesh: { network }, zone: { replica } }) => {
    const rest = network.machines.filter((machine) => machine !== replica.machine);
    return [...apart([replica.machine], rest), [[network], [replica.machine]]];
  }),
  "split-nats-with-replica": partition(({ zone, others }) =>
    apart(control(zone), others.flatMap(control)),
  ),
  "split-zone": partition(({ zone, others }) => apart(whole(zone), others.flatMap(whole))),
  "split-all-zones": partition(({ mesh: { zones } }) =>
    zones.map((zone) => [zones.filter((other) => other !== zone).flatMap(whole), whole(zone)]),
  ),
  "drop-into-zone": partition(({ zone, others }) => [[others.flatMap(whole), whole(zone)]]),
  "drop-out-of-zone": partition(({ zone, others }) => [[whole(zone), others.flatMap(whole)]]),
  "cut-one-nats-route": partition(({ zone, others }) =>
    apart(
      [zone.natsMachine],
      others.slice(0, 1).map(({ natsMachine }) => natsMachine),
    ),
  ),
  "kill-all-nats": async ({ mesh: { zones }, hold }) => {
    await Promise.all(zones.map(({ nats }) => nats.kill()));
    await hold();
    await Promise.all(zones.map(({ nats }) => nats.start()));
    return undefined;
  },
  "kill-nats": async ({ zone: { nats }, hold }) => {
    await nats.kill();
    await hold();
    await nats.start();
    return undefined;
  },
  "wipe-nats": async ({ zone: { nats }, hold }) => {
    await nats.kill();
    await nats.wipe();
    await hold();
    await nats.start();
    return undefined;
  },
  "pause-nats": async ({ zone: { nats }, hold }) => {
    nats.signal("SIGSTOP");
    await hold();
    nats.signal("SIGCONT");
    return undefined;
  },
  "kill-replica": restart("SIGKILL", ({ zone }) => [zone]),
  "stop-replica": restart("SIGTERM", ({ zone }) => [zone]),
  "kill-all-replicas": restart("SIGKILL", ({ mesh }) => mesh.zones),
  "rename-all-replicas": restart(
    "SIGTERM",
    ({ mesh }) => mesh.zones,
    ({ mesh }) => {
      for (const replica of mesh.replicas) replica.hostName = `new-${replica.hostName}`;
    },
  ),
  "move-replica": restart(
    "SIGTERM",
    ({ zone }) => [zone],
    ({ mesh, zone }) => mesh.network.readdress(zone.replica.machine),
  ),
  "fill-replica-disk": async ({ zone: { replica }, hold }) => {
    const free = replica.disk.fill();
    await hold();
    free();
    return undefined;
  },
  "rebuild-cluster": async ({ mesh, zone }) => {
    await rebuildCluster(mesh, zone.replica);
    return { restarts: [zone.replica.name], isTotal: true };
  },
  "pause-replica": async ({ zone: { replica }, hold }) => {
    replica.process.signal("SIGSTOP");
    await hold();
    replica.process.signal("SIGCONT");
    return undefined;
  },
  "wipe-replica": async ({ mesh, zone: { replica }, hold }) => {
    await replica.process.end("SIGKILL");
    await replica.wipe();
    await hold();
    await replica.join(mesh.tokens.replica);
    return { wipes: replica.name };
  },
  "restore-replica": async ({ backups, zone: { replica }, hold }) => {
    const backup = await backups.oldestOf(replica);
    await replica.process.end("SIGKILL");
    await replica.wipe();
    await backups.restore(backup);
    // Starts the replica immediately, so that it starts during the network fault.
    await Promise.all([replica.process.start(), hold()]);
    return { wipes: replica.name };
  },
  "clone-replica": async ({ mesh, zone: { replica, spareMachine }, probes, hold }) => {
    const copy = await replica.copy(`copy-${mesh.recorder.nowMs()}`, spareMachine);
    const stopProbes = probes.atReplica(copy);
    await copy.process.start();
    await hold();
    stopProbes();
    await copy.process.end("SIGTERM");
    return undefined;
  },
  "kill-caller": async ({ zone, callers, hold }) => {
    const victims = callers.filter(({ machine }) => machine === zone.callerMachine);
    await Promise.all(victims.map(({ process }) => process.end("SIGKILL")));
    await hold();
    await Promise.all(victims.map(({ process }) => process.start()));
    return { stops: victims.map(({ name }) => name) };
  },
  "clock-ahead": wrongClock(AHEAD_SECONDS),
  "clock-behind": wrongClock(-BEHIND_SECONDS),
  "clock-months-ahead": wrongClock(MONTHS_SECONDS),
  "clock-months-behind": wrongClock(-MONTHS_SECONDS),
};

/** Runs the faults of a schedule, and records them. Resolves when all are repaired. */
export async function injectScheduledFaults(
  context: FaultContext,
  schedule: readonly PlannedFault[],
): Promise<void> {
  const { recorder, stage, zones } = context.mesh;
  const running: { readonly planned: PlannedFault; readonly repaired: Promise<void> }[] = [];
  const run = async ({ kind, zone: at, forMs }: PlannedFault) => {
    const zone = zones[at] as Zone;
    const name = `${kind} in zone ${at + 1}`;
    const others = zones.filter((other) => other !== zone);
    const target = { ...context, zone, others };
    stage.note(name);
    const record = await recorder.timed(async () => ({
      name,
      ...(await FAULTS[kind]({ ...target, hold: () => delay(forMs) })),
    }));
    recorder.history.faults.push(record);
    stage.note(`repaired: ${name}`);
  };
  let startMs = recorder.nowMs();
  for (const planned of schedule.toSorted((a, b) => a.atMs - b.atMs)) {
    await delay(Math.max(0, startMs + planned.atMs - recorder.nowMs()));
    if (planned.awaitsRedundancy) {
      await Promise.all(running.map(({ repaired }) => repaired));
      await recorder.recovery("redundancy", () => context.mesh.waitUntilRedundant());
      startMs = recorder.nowMs() - planned.atMs;
    }
    // Waits for overdue repairs of earlier faults that affect the same kind of process.
    const isOver = ({ atMs, forMs }: PlannedFault) => atMs + forMs < planned.atMs;
    const rivals = running.filter(
      (one) => isOver(one.planned) && victimOf(one.planned) === victimOf(planned),
    );
    const repaired = Promise.all(rivals.map((one) => one.repaired)).then(() => run(planned));
    recorder.background(repaired);
    running.push({ planned, repaired });
  }
  await Promise.all(running.map(({ repaired }) => repaired));
}

function victimOf({ kind }: PlannedFault): string | undefined {
  return /^(?:kill|stop|pause|wipe|restore|clone|rename|move|fill)-(?:all-)?(replica|nats|caller)/.exec(
    kind,
  )?.[1];
}

function partition(cutsOf: (target: Target) => readonly Cut[]): Fault {
  return async (target) => {
    const { mesh, callers, hold } = target;
    const cuts = cutsOf(target);
    const repairs = cuts.flatMap(([from, to]) =>
      to.map((machine) => mesh.network.block(from, machine)),
    );
    await hold();
    for (const repair of repairs) repair();
    const isCut = (a: SimulatedMachine, b: SimulatedMachine) =>
      cuts.some(([from, to]) => from.includes(a) && to.includes(b));
    const cutOff = callers.filter(({ machine }) => {
      const lost = mesh.replicas.filter(
        (one) => isCut(machine, one.machine) || isCut(one.machine, machine),
      );
      return lost.length > mesh.replicas.length / 2;
    });
    return { cutsOff: cutOff.map(({ name }) => name) };
  };
}

function restart(
  signal: "SIGKILL" | "SIGTERM",
  zonesOf: (target: Target) => readonly Zone[],
  whileDown?: (target: Target) => void,
): Fault {
  return async (target) => {
    const processes = zonesOf(target).map(({ replica }) => replica.process);
    await Promise.all([target.hold(), ...processes.map((process) => process.end(signal))]);
    whileDown?.(target);
    await Promise.all(processes.map((process) => process.start()));
    const restarts = zonesOf(target).map(({ replica }) => replica.name);
    return { restarts, isTotal: processes.length === target.mesh.zones.length };
  };
}

function wrongClock(seconds: number): Fault {
  return async ({ zone: { replica }, hold }) => {
    replica.clock.set(seconds);
    await hold();
    replica.clock.set(0);
    return undefined;
  };
}
