import { setTimeout as delay } from "node:timers/promises";
import { Mesh } from "../../../src/apps/library/main.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import { NatsServerProcess } from "../../support/replication/nats-server.ts";
import { LOADED_SERVICE, type RunOutcome, type RunScale } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import { UpgradeLedger } from "./upgrade-ledger.ts";
import { startLoad } from "./upgrade-load.ts";
import {
  createAgent,
  createReplica,
  findStorageProblems,
  requestJsonOrThrow,
  type UpgradedAgent,
  type UpgradedReplica,
  upgradeOrderOf,
} from "./upgrade-processes.ts";
import { type Release, readRelease } from "./upgrade-release.ts";

/** How long a confirmed change may take to arrive everywhere, on a busy machine. */
const SPREAD_LIMIT_MS = 20_000;

/** The interval at which agents are checked while a process is replaced. */
const POLL_EVERY_MS = 200;

interface Fleet {
  readonly stage: Stage;
  readonly ledger: UpgradeLedger;
  readonly replicas: readonly UpgradedReplica[];
  readonly agents: readonly UpgradedAgent[];
}

/**
 * Upgrades three replicas and two agents one by one under load, and then downgrades them. Each replaced replica
 * receives a drain, a policy and a Consul registration, so that each release reads the other's data.
 */
export async function runPlainUpgrade(
  stage: Stage,
  earlier: Release,
  scale: RunScale,
): Promise<RunOutcome> {
  const fleet = await startFleet(stage, earlier);
  const { ledger, replicas, agents } = fleet;
  const finish = startLoad(scale, agents);
  // Using the same order in both directions tests each release's agents against the other release's replicas.
  const order = upgradeOrderOf(scale, replicas, agents);
  const shortfalls: string[] = [];
  for (const [way, release] of [
    ["up", readRelease(WEIR_BUNDLE_PATH)],
    ["back", earlier],
  ] as const) {
    for (const one of order) {
      await watchingAgents(fleet, `while ${one.id} went ${way}`, one.run(release));
      await audit(fleet, `after ${one.id} went ${way}`);
      stage.note(`${one.id} runs ${release.version}`);
      const replica = replicas.find((candidate) => candidate === one);
      if (replica === undefined) continue;
      if (way === "up") shortfalls.push(...(await waitingShortfalls(replica, replicas)));
      await change(fleet, replica, `${way}-${replica.id}`);
    }
  }
  for (const replica of replicas) shortfalls.push(...(await findStorageProblems(replica)));
  return finish(ledger, shortfalls);
}

/** Starts the fleet. Instances register through the library, through the agents, and through each replica's Consul API. */
async function startFleet(stage: Stage, release: Release): Promise<Fleet> {
  const nats = await NatsServerProcess.start({ hasJetStream: true });
  stage.onClose(() => nats.stop());
  const ledger = new UpgradeLedger(stage);
  const replicas = await Promise.all(
    [1, 2, 3].map((n) => createReplica(stage, `replica-${n}`, nats.url)),
  );
  await Promise.all(replicas.map((replica) => replica.run(release)));
  const controlPlane = replicas.map(({ grpc }) => grpc);
  const log = { debug() {}, info() {}, warn() {}, error() {} };
  const program = await Mesh.connect({ controlPlane, log });
  stage.onClose(() => program.close(0));
  for (const id of ["library-1", "library-2", "library-3"]) {
    await program.register({ service: LOADED_SERVICE, id, port: await ledger.instance(id) });
  }
  const agents: UpgradedAgent[] = [];
  for (const id of ["agent-1", "agent-2"]) {
    const probe = { http: "/healthz", interval: "500ms" };
    const instances = [
      { service: LOADED_SERVICE, id: `of-${id}`, port: await ledger.instance(`of-${id}`), probe },
    ];
    agents.push(
      await createAgent(stage, id, { controlPlane, subscribe: [LOADED_SERVICE], instances }),
    );
  }
  await Promise.all(agents.map((agent) => agent.run(release)));
  const [first] = replicas as [UpgradedReplica];
  for (const replica of replicas) await ledger.registerWithConsul(replica, `consul-${replica.id}`);
  await ledger.applyPolicy(first, LOADED_SERVICE, "round_robin");
  const fleet = { stage, ledger, replicas, agents };
  await spread(fleet);
  for (const id of ["library-3", "consul-replica-3"]) await ledger.drain(first, id);
  await spread(fleet);
  stage.note(`three replicas and two agents run ${release.version}`);
  return fleet;
}

/** Makes a registration, a policy change and a drain at the replica that was just replaced. */
async function change(fleet: Fleet, replica: UpgradedReplica, name: string): Promise<void> {
  const { ledger } = fleet;
  await ledger.registerWithConsul(replica, name);
  await ledger.applyPolicy(replica, name, "peak_ewma");
  await spread(fleet);
  await ledger.drain(replica, name);
  await spread(fleet);
}

async function missingAnywhere({ ledger, replicas, agents }: Fleet): Promise<[string, string][]> {
  const lists = await Promise.all([
    ...replicas.map(async (one) => [one.id, await ledger.missingAtReplica(one)] as const),
    ...agents.map(async (one) => [one.id, await ledger.missingAtAgent(one)] as const),
  ]);
  return lists.flatMap(([id, missing]) => missing.map((what): [string, string] => [what, id]));
}

/** Waits until every process has the latest changes. Changes that do not arrive are recorded as lost. */
async function spread(fleet: Fleet): Promise<void> {
  const isEverywhere = async () =>
    (await missingAnywhere(fleet)).every(([what]) => fleet.ledger.lost.has(what));
  await waitUntil("the changes have spread", isEverywhere, { timeoutMs: SPREAD_LIMIT_MS }).catch(
    () => audit(fleet, "after a change"),
  );
}

/** Records all missing state as lost at once, because a settled replica must already have all state. */
async function audit(fleet: Fleet, when: string): Promise<void> {
  for (const [what, id] of await missingAnywhere(fleet))
    fleet.ledger.lose(what, `missing at ${id} ${when}`);
}

/** Polls the agents during `step`, so that even a brief loss of state is recorded. */
async function watchingAgents(
  { ledger, agents }: Fleet,
  when: string,
  step: Promise<void>,
): Promise<void> {
  const ended = step.then(() => true);
  do {
    for (const agent of agents) {
      const { admin } = agent;
      const missing = await ledger.missingAtAgent(agent).catch((error: unknown) => {
        // Ignores the error if the queried process has just been replaced.
        if (agent.admin !== admin) return [];
        throw error;
      });
      for (const what of missing) ledger.lose(what, `missing at ${agent.id} ${when}`);
    }
  } while (!(await Promise.race([ended, delay(POLL_EVERY_MS, false)])));
}

interface Members {
  readonly members: readonly { readonly id: string; readonly capabilities: readonly string[] }[];
  readonly waiting: readonly { readonly replicaIds: readonly string[] }[];
}

/** Checks that an upgraded replica lists the older replicas that block its new features. */
async function waitingShortfalls(
  replica: UpgradedReplica,
  replicas: readonly UpgradedReplica[],
): Promise<string[]> {
  const { members, waiting } = await requestJsonOrThrow<Members>(replica.admin, "/members");
  const older = replicas.slice(replicas.indexOf(replica) + 1).map(({ id }) => id);
  const [own, ...others] = members.map(({ capabilities }) => capabilities.join());
  // If both releases have the same capabilities, no feature has to wait for the older replicas.
  const expected = others.every((list) => list === own) ? [] : older;
  const named = [...new Set(waiting.flatMap(({ replicaIds }) => replicaIds))];
  return named.join() === expected.join()
    ? []
    : [`${replica.id} waits for [${named}] instead of [${expected}]`];
}
