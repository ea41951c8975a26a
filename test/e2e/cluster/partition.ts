import { setTimeout as delay } from "node:timers/promises";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { instanceKeyOf } from "../../support/registry/mesh-truth.ts";
import { NatsServerProcess } from "../../support/replication/nats-server.ts";
import { type Replica, startReplica, waitUntilAllSettled } from "../harness/cluster.ts";
import type { RunOutcome, RunScale } from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { type SimulatedMachine, SimulatedNetwork } from "./network.ts";
import { type MeshUnderTest, type PartitionSide, populateMesh } from "./populate.ts";
import { FaultTrial } from "./trial.ts";

const MACHINES = 3;

/** The delay between two registrations of one id. The later one wins if clock skew is below this value. */
const BETWEEN_CLAIMS_MS = 100;

/** NATS detects an idle dead route through pings, which takes minutes with the default settings. */
const NATS_PINGS = 'ping_interval: "2s"\nping_max: 2';

/** A partition, as `[from, to]` pairs of machine indexes whose packets are dropped. */
interface Cut {
  readonly name: string;
  readonly pairs: readonly (readonly [number, number])[];
}

const CUTS: readonly Cut[] = [
  {
    name: "replica-1 apart",
    pairs: [
      [0, 1],
      [1, 0],
      [0, 2],
      [2, 0],
    ],
  },
  {
    name: "replica-2 hears nobody",
    pairs: [
      [0, 1],
      [2, 1],
    ],
  },
  {
    name: "nobody hears replica-3",
    pairs: [
      [2, 0],
      [2, 1],
    ],
  },
  {
    name: "all apart",
    pairs: [
      [0, 1],
      [1, 0],
      [0, 2],
      [2, 0],
      [1, 2],
      [2, 1],
    ],
  },
];

/**
 * Partitions three machines, each with a replica, a clustered NATS server, an agent and watchers. All sides keep making
 * changes, also to the same instances. Only the control plane is split: instances stay reachable.
 */
export function runPartitionTest(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const sizes = scale.partition;
    const whyNot = SimulatedNetwork.whyNot();
    if (whyNot !== undefined) throw new Error(whyNot);
    const network = SimulatedNetwork.create(stage, MACHINES);
    const natsServers = await startNats(stage, network.machines);
    const replicas = await Promise.all(
      network.machines.map((machine, i) => {
        const nats = natsServers[i]?.url ?? "";
        return startOn(stage, machine, { id: `replica-${i + 1}`, nats, ...scale });
      }),
    );
    await waitUntilAllSettled(replicas);
    stage.note("three replicas on three machines are settled");
    const sides = network.machines.map((machine, i) => ({
      machine,
      replicas: replicas.slice(i, i + 1),
    }));
    const mesh = await populateMesh(stage, sizes.population, sides, network.ip);
    const trial = await FaultTrial.start({ stage, replicas, mesh, sides, scale: sizes });
    let conflicts = 0;
    for (const { name, pairs } of CUTS.slice(0, sizes.cuts)) {
      await trial.during(name, [], async () => {
        for (const [from, to] of pairs)
          network.cut(machineOf(network, from), machineOf(network, to));
        await delay(sizes.cutMs / 2);
        conflicts += await claimOnAllSides(mesh, sides, sizes.conflicts, trial.churn.spared);
        await delay(sizes.cutMs / 2);
        network.heal();
      });
    }
    const run = await trial.finish("partition", { conflicts });
    const { watchers_converge_ms_max: convergeMs = 0, ...figures } = run.result.figures;
    const named = { ...figures, converge_ms: convergeMs };
    return { ...run, result: { ...run.result, figures: named } };
  });
}

async function startNats(
  stage: Stage,
  machines: readonly SimulatedMachine[],
): Promise<NatsServerProcess[]> {
  const [port, routePort] = [await freePort(), await freePort()];
  const routes = machines.map(({ ip }) => `"nats://${ip}:${routePort}"`).join(", ");
  const starting = machines.map(({ ip, within }, i) =>
    NatsServerProcess.start({
      port,
      within,
      host: ip,
      config: `server_name: "nats-${i + 1}"\n${NATS_PINGS}\ncluster { name: "weir", listen: "${ip}:${routePort}", routes: [${routes}], no_advertise: true }`,
    }),
  );
  const servers = await Promise.all(starting);
  for (const server of servers) stage.onClose(() => server.stop());
  return servers;
}

async function startOn(
  stage: Stage,
  { ip, within }: SimulatedMachine,
  { id, nats, settleAfter }: { id: string; nats: string; settleAfter: string | undefined },
): Promise<Replica> {
  return startReplica(stage, {
    id,
    nats,
    settleAfter,
    within,
    address: `${ip}:${await freePort()}`,
    adminAddress: `${ip}:${await freePort()}`,
    args: ["--insecure"],
    // No-ops, because the test cuts off the whole machine instead of the replica.
    cut: () => undefined,
    heal: () => undefined,
  });
}

/** Registers the same ids on each side in turn, so that each side has a different holder. */
async function claimOnAllSides(
  { truth, fleet, churned }: MeshUnderTest,
  sides: readonly PartitionSide[],
  count: number,
  spared: Set<string>,
): Promise<number> {
  const contested = churned.slice(0, count).flatMap((service) => truth.liveOf(service).slice(0, 1));
  // Exclude these instances from churn, so that each winning registration still exists when the partition heals.
  for (const one of contested) spared.add(instanceKeyOf(one));
  for (let side = 0; side < sides.length; side++) {
    const claims = contested.map(({ service, id, registrationId }) => ({
      service,
      id,
      registrationId: `${registrationId}.${side + 1}`,
    }));
    for (const claim of claims) fleet.register(side, [claim]);
    await waitUntil(`all ids are claimed on side ${side + 1}`, () =>
      claims.every(({ registrationId }) => truth.phaseOf(registrationId) !== "starting"),
    );
    await delay(BETWEEN_CLAIMS_MS);
  }
  return contested.length * sides.length;
}

function machineOf({ machines }: SimulatedNetwork, number: number): SimulatedMachine {
  const machine = machines[number];
  if (machine === undefined) throw new Error(`there is no machine ${number}`);
  return machine;
}
