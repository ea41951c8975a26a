import type { InstanceRecord } from "../../src/registry/core/record.ts";
import type { LeaseKey } from "../../src/registry/core/registry.ts";
import { MeshError } from "../../src/shared/core/mesh-error.ts";
import type { InstanceId, RegistrationId, ServiceKey } from "../../src/shared/core/names.ts";
import { isEligibleForRequests } from "./agent-check.ts";
import type { PlanStep } from "./plan.ts";
import { PROMISED_DISCONNECT_GRACE_MS } from "./promised-limits.ts";
import { SIM_SERVICE_KEYS } from "./services.ts";
import type { SimAgent } from "./sim-agent.ts";
import type { SimReplica } from "./sim-replica.ts";
import type { SimulatedMesh } from "./world.ts";

/** The allowance for an agent that connects to a replica between that replica's answer and the drain's result. */
const JUST_BACK_MS = 2_000;

/** The allowance for an agent's report that it refuses all remaining replacements, while that report is in transit. */
const REFUSAL_IN_TRANSIT_MS = 100;

/** Runs an operator's call on a replica. Ignores `MeshError`, because the target may just have disappeared. */
export function runOperatorCall(replica: SimReplica, work: () => Promise<void>): void {
  replica.process.run(() => {
    work().catch((error: unknown) => {
      if (!(error instanceof MeshError)) throw error;
    });
  });
}

export function drainRandomInstance(
  world: SimulatedMesh,
  { who, what, durationMs }: PlanStep,
): void {
  const chosen = chooseInstance(world, who, what);
  if (chosen === undefined) return;
  const { replica, lease } = chosen;
  world.say(`operator drains ${lease.registrationId}`);
  runOperatorCall(replica, async () => {
    const plane = replica.plane;
    if (plane === undefined) return;
    const startedMs = world.timeline.nowMs;
    const result = await plane.replica.drain(lease, durationMs, new AbortController().signal);
    world.say(`drain of ${lease.registrationId}: ${result.outcome}`);
    // The drain result is stale if the instance was undrained meanwhile, possibly at an unreachable replica.
    const { undrainedAtMs = 0 } = world.ledger.find(lease.registrationId) ?? {};
    const isOver = replica.plane !== plane || undrainedAtMs >= startedMs;
    if (result.outcome === "safe" && !isOver) checkSafe(world, replica, lease);
  });
}

export function undrainRandomInstance(world: SimulatedMesh, { who, what }: PlanStep): void {
  const chosen = chooseInstance(world, who, what);
  if (chosen === undefined) return;
  const { replica, lease } = chosen;
  world.say(`operator undrains ${lease.registrationId}`);
  runOperatorCall(replica, async () => {
    const entry = world.ledger.find(lease.registrationId);
    if (entry !== undefined) entry.undrainedAtMs = world.timeline.nowMs;
    await replica.plane?.replica.undrain(lease);
  });
}

export function evictRandomInstance(world: SimulatedMesh, { who, what }: PlanStep): void {
  const chosen = chooseInstance(world, who, what);
  if (chosen === undefined) return;
  const { replica, lease } = chosen;
  world.say(`operator evicts ${lease.registrationId}`);
  runOperatorCall(replica, async () => {
    const entry = world.ledger.find(lease.registrationId);
    if (replica.plane === undefined || entry === undefined) return;
    entry.isEvicted = true;
    await replica.plane.replica.evict(lease);
    world.ledger.recordConfirmedRemoval(lease.registrationId, replica.name);
  });
}

/** Checks a SAFE drain result: no agent that the drain waits for may still send requests to the process. */
function checkSafe(world: SimulatedMesh, asked: SimReplica, lease: LeaseKey): void {
  const record = asked.plane?.replica.registry.find(lease);
  // The drain result is stale if the instance was undrained or removed meanwhile. `RegistryCheck` judges the removal.
  if (record === undefined || isUndrained(world, record, lease)) return;
  const replicas = world.replicas.filter((replica) => isCounted(asked, replica));
  for (const agent of world.agents) {
    const entry = agent.plane?.table.entry(lease.service);
    const its = replicas.filter((replica) => replica.countedAgents(lease.service).has(agent.name));
    if (entry === undefined || its.length === 0) continue;
    if (isJustBack(world, asked, agent, lease.service)) continue;
    const { upstream } = entry;
    // Known limitation: until a restarted agent reconnects, it may lack a drain that its slow or full disk did not save.
    if (agent.check?.hasReceived(lease.service) !== true) continue;
    // Skip if the other instances have left. They may have existed when each replica responded to the drain.
    if (world.replicas.length > 1 && !its.every((replica) => hasOthers(replica, lease))) continue;
    // Also skip an agent that lost the other instances before it received their replacements.
    const isAlone = !entry.set.endpoints().some(isEligibleForRequests);
    if (isAlone && !its.includes(asked)) continue;
    if (isAlone && hasOthers(asked, lease) && hasJustLostReplacement(world, agent, lease)) continue;
    const isPicked = upstream.candidates.some(({ endpoint }) => isOf(endpoint, lease));
    if (isPicked) {
      world.violate(`drain of ${lease.registrationId} is SAFE and ${agent.name} still picks it`);
    }
    const inFlight = upstream.inFlightOf(lease.instanceId, lease.registrationId);
    if (inFlight > 0) {
      world.violate(
        `drain of ${lease.registrationId} is SAFE and ${agent.name} has ${inFlight} requests there`,
      );
    }
  }
}

/** Whether the agent had confirmed the drain with a usable replacement, and has only just lost that replacement. */
function hasJustLostReplacement(world: SimulatedMesh, agent: SimAgent, lease: LeaseKey): boolean {
  const sinceMs = agent.check?.lastResortSinceMs(lease.registrationId) ?? -Infinity;
  return world.timeline.nowMs - sinceMs < REFUSAL_IN_TRANSIT_MS;
}

/** Whether an operator's undrain overrides the drain, in `record` (the queried replica's view) or at another replica. */
function isUndrained(
  world: SimulatedMesh,
  { isDraining, operatorRevision }: InstanceRecord,
  lease: LeaseKey,
): boolean {
  if (!Number.isFinite(world.ledger.find(lease.registrationId)?.undrainedAtMs)) return false;
  if (!isDraining) return true;
  return world.replicas.some(({ plane }) => {
    const known = plane?.replica.registry.find(lease);
    return known?.isDraining === false && known.operatorRevision > operatorRevision;
  });
}

/** Whether the drain had given up on the agent, which reconnected only after its replica had answered the drain. */
function isJustBack(
  world: SimulatedMesh,
  asked: SimReplica,
  agent: SimAgent,
  key: ServiceKey,
): boolean {
  if (asked.countedAgents(key).has(agent.name)) return false;
  return world.replicas.every((replica) => {
    if (!isCounted(asked, replica)) return true;
    const sinceMs = replica.countedAgents(key).get(agent.name) ?? world.timeline.nowMs;
    return world.timeline.nowMs - sinceMs < JUST_BACK_MS;
  });
}

/** Whether a drain at `asked` must wait for the other replica, because the bus has recently delivered its heartbeat. */
function isCounted(asked: SimReplica, { name, plane }: SimReplica): boolean {
  if (plane === undefined) return false;
  if (name === asked.name) return true;
  return asked.peers.knows(name) && asked.peers.silentMs(name) < PROMISED_DISCONNECT_GRACE_MS;
}

function hasOthers({ plane }: SimReplica, lease: LeaseKey): boolean {
  const records = plane?.replica.registry.services.get(lease.service)?.records.values() ?? [];
  return [...records].some(
    ({ endpoint }) => !isOf(endpoint, lease) && isEligibleForRequests(endpoint),
  );
}

function isOf(endpoint: { registrationId: string }, { registrationId }: LeaseKey): boolean {
  return endpoint.registrationId === registrationId;
}

/** Picks a replica, and one of the instances that it lists. */
export function chooseInstance(
  { replicas }: SimulatedMesh,
  who: number,
  what: number,
): { replica: SimReplica; lease: LeaseKey } | undefined {
  const replica = replicas[who % replicas.length];
  if (replica?.plane === undefined) return undefined;
  const records: { key: ServiceKey; record: InstanceRecord }[] = [];
  for (const { key, records: held } of replica.plane.replica.registry.services.values()) {
    if (SIM_SERVICE_KEYS.includes(key))
      for (const record of held.values()) records.push({ key, record });
  }
  const chosen = records[what % Math.max(1, records.length)];
  if (chosen === undefined) return undefined;
  const { id, registrationId } = chosen.record.instance;
  return {
    replica,
    lease: {
      service: chosen.key,
      instanceId: id as InstanceId,
      registrationId: registrationId as RegistrationId,
    },
  };
}
