import { setTimeout as delay } from "node:timers/promises";
import {
  DrainOutcome,
  type DrainResponse,
  type PendingAgent,
  PendingReason,
} from "../../../src/gen/weir/v1/registry.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { LoadGenerator } from "../../support/load/load.ts";
import { TcpRelay } from "../../support/proxy/tcp-relay.ts";
import type { Nginx } from "../../support/third-party/nginx.ts";
import { type AgentProcess, fetchRetryCount, startAgent } from "../harness/agents.ts";
import {
  type Cluster,
  type Replica,
  startCluster,
  waitUntilAllSettled,
} from "../harness/cluster.ts";
import { promisifyUnaryCall } from "../harness/control-plane.ts";
import { Registrar } from "../harness/registrar.ts";
import {
  buildRunOutcome,
  checkRequestRate,
  LOADED_SERVICE,
  loadFailureLines,
  type RunOutcome,
  type RunScale,
} from "../harness/scale.ts";
import { waitUntilServed } from "../harness/served.ts";
import { Stage } from "../harness/stage.ts";

/**
 * The deadline of a drain that must stay blocked. All responsive agents acknowledge within this time, so only blocking
 * agents remain pending.
 */
const HELD_SECONDS = 3n;

/** A drain deadline that outlasts the drain's wait for the agents of a dead replica. */
const PATIENT_SECONDS = 60n;

/** How long a suspended agent stays suspended after a drain starts waiting for it. */
const STILL_FROZEN_MS = 500;

/** The time until all replicas know that their peers are settled and stop redirecting agents. */
const REBALANCED_MS = 2_500;

/** The fault that is injected while an instance is replaced. */
type Situation = "calm" | "frozen" | "reconnecting" | "replica dies";

/** An agent under load, and the TCP relay to its configured replica. */
interface RelayedAgent {
  readonly agent: AgentProcess;
  readonly relay: TcpRelay;
}

interface Tally {
  drains: number;
  /** The number of drains that reached their deadline and named the expected blocking agent. */
  named: number;
  held: number;
  calmMsMax: number;
  agentCountMin: number;
  readonly shortfalls: string[];
}

interface Setting {
  readonly stage: Stage;
  readonly cluster: Cluster;
  /** The replicas that are still running. */
  readonly live: Replica[];
  readonly random: () => number;
  readonly registrar: Registrar;
  readonly load: LoadGenerator;
  /** The agents under load, one per replica. */
  readonly relayed: readonly RelayedAgent[];
  /** An agent that receives no requests, so it can be suspended without failing any. */
  readonly sleeper: AgentProcess;
  readonly tally: Tally;
}

/**
 * Replaces instances under load, without retries, by draining at any of three replicas while an agent is suspended, an
 * agent is disconnected, or a replica dies. A blocked drain must report its blocker. Each instance is killed as soon as
 * its drain is SAFE. No request may fail.
 */
export function runDrainTest(scale: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const cluster = await startCluster(stage, { settleAfter: scale.settleAfter });
    await waitUntilAllSettled(cluster.replicas);
    await delay(REBALANCED_MS);
    stage.note("three replicas are settled");
    const setting = await populate(stage, cluster, scale);
    const olds: Nginx[] = [];
    for (let number = 1; number <= scale.instances; number++) {
      const nginx = await stage.nginx({ name: `old-${number}` });
      await setting.registrar.register(nginx);
      olds.push(nginx);
    }
    const agents = setting.relayed.map(({ agent }) => agent);
    await waitUntilServed(setting.load, agents, [olds[0]?.name ?? ""]);
    stage.note(`${agents.length} agents are under load`);
    for (const [i, old] of olds.entries()) await replace(setting, old, situationOf(i, scale));
    return summarise(setting, scale);
  });
}

function situationOf(i: number, { instances, replicaDies }: RunScale): Situation {
  if (replicaDies && i === instances - 1) return "replica dies";
  return (["calm", "frozen", "reconnecting"] as const)[i % 3] ?? "calm";
}

async function populate(stage: Stage, cluster: Cluster, scale: RunScale): Promise<Setting> {
  const live = [...cluster.replicas];
  const random = seededRandom(7);
  const plane = {
    // Each call goes to a random replica, as behind a load balancer. This includes lease renewals.
    get registry() {
      return anyOf(live, random).registry;
    },
  };
  const registrar = new Registrar(stage, plane, LOADED_SERVICE);
  const config = { subscribe: [LOADED_SERVICE], retries: { attempts: 0 } };
  const relayed: RelayedAgent[] = [];
  for (const [i, { address }] of cluster.replicas.entries()) {
    const relay = await TcpRelay.start(Number(address.split(":").at(-1)));
    stage.onClose(() => relay.stop().catch(() => undefined));
    const controlPlane = `127.0.0.1:${relay.port}`;
    relayed.push({
      relay,
      agent: await startAgent(stage, { id: `agent-${i + 1}`, controlPlane, config }),
    });
  }
  const controlPlane = anyOf(live, random).address;
  const sleeper = await startAgent(stage, { id: "sleeper", controlPlane, config });
  const load = new LoadGenerator({
    targets: relayed.map(({ agent }) => agent),
    requestsPerSecond: scale.requestsPerSecond,
    slowShare: scale.slowShare,
  });
  const tally: Tally = {
    drains: 0,
    named: 0,
    held: 0,
    calmMsMax: 0,
    agentCountMin: Number.POSITIVE_INFINITY,
    shortfalls: [],
  };
  return { stage, cluster, live, random, registrar, load, relayed, sleeper, tally };
}

async function replace(setting: Setting, old: Nginx, situation: Situation): Promise<void> {
  const { stage, registrar, load, relayed } = setting;
  const replacement = await stage.nginx({ name: old.name.replace("old", "new") });
  await registrar.register(replacement);
  const agents = relayed.map(({ agent }) => agent);
  await waitUntilServed(load, agents, [replacement.name]);
  if (situation === "frozen") await whileFrozen(setting, old);
  else if (situation === "reconnecting") await whileReconnecting(setting, old);
  else if (situation === "replica dies") await whileReplicaDies(setting, old);
  else {
    const waitedMs = await drainUntilSafeAndKill(setting, old, situation);
    setting.tally.calmMsMax = Math.max(setting.tally.calmMsMax, waitedMs);
  }
  await registrar.deregister(old);
}

/** Drains while an agent is suspended. The drain must wait, because that agent could resume with stale endpoints. */
async function whileFrozen(setting: Setting, old: Nginx): Promise<void> {
  const program = setting.sleeper.program();
  program.signal("SIGSTOP");
  try {
    await expectBlockedDrain(setting, old, setting.sleeper.id, [
      PendingReason.PENDING_REASON_NOT_ACKNOWLEDGED,
    ]);
    const answered = drainUntilSafeAndKill(setting, old, "frozen");
    await delay(STILL_FROZEN_MS);
    program.signal("SIGCONT");
    await answered;
  } finally {
    program.signal("SIGCONT");
  }
}

/** Drains while an agent's connection silently drops packets, then closes, so the agent switches replicas. */
async function whileReconnecting(setting: Setting, old: Nginx): Promise<void> {
  const next = setting.relayed.find(({ agent }) => !broken.has(agent));
  if (next === undefined) {
    await drainUntilSafeAndKill(setting, old, "calm");
    return;
  }
  broken.add(next.agent);
  next.relay.cut();
  await expectBlockedDrain(setting, old, next.agent.id, [
    PendingReason.PENDING_REASON_NOT_ACKNOWLEDGED,
    PendingReason.PENDING_REASON_DISCONNECTED,
  ]);
  const answered = drainUntilSafeAndKill(setting, old, "reconnecting");
  await next.relay.stop();
  await answered;
}

/** The agents whose connection to their configured replica has been cut. */
const broken = new WeakSet<AgentProcess>();

/** Drains after killing a replica. The drain must wait, because the dead replica's agents are unknown. */
async function whileReplicaDies(setting: Setting, old: Nginx): Promise<void> {
  const { live, random } = setting;
  const victim = anyOf(live, random);
  live.splice(live.indexOf(victim), 1);
  await victim.kill();
  await expectBlockedDrain(setting, old, victim.id, [
    PendingReason.PENDING_REASON_REPLICA_UNREACHABLE,
  ]);
  await drainUntilSafeAndKill(setting, old, "replica dies");
}

/** Runs a drain that must reach its deadline and report `holder` as a blocker. */
async function expectBlockedDrain(
  { stage, live, random, tally }: Setting,
  old: Nginx,
  holder: string,
  reasons: readonly PendingReason[],
): Promise<void> {
  const replica = anyOf(live, random);
  const { outcome, pending } = await ask(replica, old, HELD_SECONDS);
  const isNamed = pending.some(
    ({ agentId, reason }) => agentId === holder && reasons.includes(reason),
  );
  tally.held++;
  if (outcome === DrainOutcome.DRAIN_OUTCOME_DEADLINE && isNamed) tally.named++;
  else tally.shortfalls.push(`${old.name}: ${holder} holds it up; named were ${namesOf(pending)}`);
  stage.note(`${old.name}: ${replica.id} waits for ${namesOf(pending)}`);
}

/** Drains the instance and kills it immediately on SAFE. @returns how long the server waited, in ms */
async function drainUntilSafeAndKill(
  { stage, live, random, tally }: Setting,
  old: Nginx,
  situation: Situation,
): Promise<number> {
  const replica = anyOf(live, random);
  const { outcome, pending, waited, agentCount } = await ask(replica, old, PATIENT_SECONDS);
  if (outcome !== DrainOutcome.DRAIN_OUTCOME_SAFE) {
    throw new Error(`${old.name} (${situation}): not SAFE; pending: ${namesOf(pending)}`);
  }
  await old.kill();
  tally.drains++;
  tally.agentCountMin = Math.min(tally.agentCountMin, agentCount);
  const waitedMs = Number(waited?.seconds ?? 0n) * 1_000 + (waited?.nanos ?? 0) / 1e6;
  stage.note(
    `${old.name} (${situation}): ${replica.id} says SAFE after ${waitedMs.toFixed(0)} ms, ${agentCount} agents; killed`,
  );
  return waitedMs;
}

function ask({ registry }: Replica, { name }: Nginx, seconds: bigint): Promise<DrainResponse> {
  const lease = {
    namespace: "default",
    service: LOADED_SERVICE,
    instanceId: name,
    registrationId: "",
  };
  const deadline = { seconds, nanos: 0 };
  return promisifyUnaryCall((callback) => registry.drain({ lease, deadline }, callback));
}

function namesOf(pending: readonly PendingAgent[]): string {
  return pending.map(({ agentId, detail }) => `${agentId} (${detail})`).join(", ") || "nobody";
}

function anyOf(replicas: readonly Replica[], random: () => number): Replica {
  const replica = replicas[Math.floor(random() * replicas.length)];
  if (replica === undefined) throw new Error("no replica is left");
  return replica;
}

async function summarise({ load, relayed, tally }: Setting, scale: RunScale): Promise<RunOutcome> {
  const agents = relayed.map(({ agent }) => agent);
  const retries = await fetchRetryCount(agents);
  const report = await load.finish();
  const figures = {
    requests: report.requests,
    failed: report.failed,
    pending_named: tally.named,
    pending_expected: tally.held,
    drains: tally.drains,
    agents_counted_min: tally.agentCountMin,
    calm_wait_ms_max: Math.round(tally.calmMsMax),
    retries,
    requests_per_second: Math.round(report.requests / report.seconds),
    latency_ms_p99: report.latencyMs.p99,
  };
  const everybody = agents.length + 1;
  const shortfalls = [
    ...loadFailureLines(report),
    ...checkRequestRate(report, scale.requestsPerSecond * 0.9),
    ...tally.shortfalls,
    ...(tally.agentCountMin >= everybody
      ? []
      : [`a drain counted ${tally.agentCountMin} of ${everybody} agents`]),
    ...(retries === 0 ? [] : [`${retries} retries, although they are switched off`]),
  ];
  return buildRunOutcome("drain", figures, shortfalls);
}
