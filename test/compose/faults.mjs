/** Injects faults into the docker-compose.yml stack one at a time, and checks the mesh during and after each. */
import { setTimeout as delay } from "node:timers/promises";
import {
  AGENT_CONTAINERS,
  COMPOSE_SERVICES,
  NATS_CONTAINERS,
  REPLICA_CONTAINERS,
} from "./project.mjs";

/** Downtime of a killed container, long enough for all streams to move elsewhere. */
const KILLED_MS = 6_000;

/** Longer than the 15 s after which a silent replica or NATS server counts as dead. */
const SILENT_MS = 20_000;

/**
 * Shorter than the 15 s request timeout, so that requests sent to a frozen service before probes detect the fault are
 * delayed but do not fail.
 */
const FROZEN_SERVICE_MS = 8_000;

/** The convergence timeout. Covers a container's start, two probes, and the replication of its records. */
const AGREED_WITHIN_MS = 60_000;

const INSTANCES = COMPOSE_SERVICES.length * AGENT_CONTAINERS.length;

const kill = (project, victim) => project.kill(victim);
const start = (project, victim) => project.start(victim);
const pause = (project, victim) => project.pause(victim);
const unpause = (project, victim) => project.unpause(victim);
const disconnect = (project, victim) => project.disconnect(victim);
const connect = (project, victim) => project.connect(victim);

/** The faults to inject. `through` lists the agents whose requests must all succeed (default: all agents). */
export const CONTAINER_FAULTS = [
  { what: "a NATS server is killed", victim: "nats-1", hurt: kill, heal: start, ms: KILLED_MS },
  { what: "a NATS server freezes", victim: "nats-2", hurt: pause, heal: unpause, ms: SILENT_MS },
  {
    what: "a NATS server is cut off",
    victim: "nats-3",
    hurt: disconnect,
    heal: connect,
    ms: SILENT_MS,
  },
  { what: "a replica is killed", victim: "server-1", hurt: kill, heal: start, ms: KILLED_MS },
  { what: "a replica freezes", victim: "server-2", hurt: pause, heal: unpause, ms: SILENT_MS },
  {
    what: "a replica is cut off",
    victim: "server-3",
    hurt: disconnect,
    heal: connect,
    ms: SILENT_MS,
  },
  {
    what: "an agent is killed",
    victim: "agent-1",
    hurt: kill,
    heal: start,
    ms: KILLED_MS,
    through: ["agent-2"],
  },
  {
    what: "an agent freezes",
    victim: "agent-2",
    hurt: pause,
    heal: unpause,
    ms: SILENT_MS,
    through: ["agent-1"],
  },
  {
    what: "an agent is cut off",
    victim: "agent-1",
    hurt: disconnect,
    heal: connect,
    ms: SILENT_MS,
    through: ["agent-2"],
  },
  { what: "a service's copy is killed", victim: "hello-2", hurt: kill, heal: start, ms: KILLED_MS },
  {
    what: "a service's copy freezes",
    victim: "files-1",
    hurt: pause,
    heal: unpause,
    ms: FROZEN_SERVICE_MS,
  },
  {
    what: "a service's copy is cut off",
    victim: "echo-2",
    hurt: disconnect,
    heal: connect,
    ms: FROZEN_SERVICE_MS,
  },
];

/** Runs all faults under load. @param report receives the result of each check. */
export async function testFaultRecovery(project, report) {
  const figures = { requests: 0, failed: 0, slowest_ms: 0, converge_ms_max: 0 };
  for (const fault of CONTAINER_FAULTS) {
    const { what, victim, hurt, heal, ms, through = AGENT_CONTAINERS } = fault;
    const loads = await Promise.all(through.map((agent) => project.load(agent)));
    await hurt(project, victim);
    await delay(ms);
    await heal(project, victim);
    const healedAtMs = performance.now();
    const after = await waitForConvergence(project);
    const convergeMs = Math.round(performance.now() - healedAtMs);
    const seen = await Promise.all(loads.map((load) => load.stop()));
    const total = sumOf(seen);
    figures.requests += total.requests;
    figures.failed += total.failed;
    figures.slowest_ms = Math.max(figures.slowest_ms, total.slowestMs);
    figures.converge_ms_max = Math.max(figures.converge_ms_max, convergeMs);
    const why = total.failed === 0 ? "" : `, first ${total.firstFailure}`;
    const counts = `${total.requests} GETs, ${total.failed} failed${why}, slowest ${total.slowestMs} ms`;
    report(total.requests > 50 && total.failed === 0, `${what} (${victim}): no GET fails`, counts);
    report(after === "", `${what}: all agree after it`, after || `${convergeMs} ms after the heal`);
    if (NATS_CONTAINERS.includes(victim)) await natsRecovers(project, report, what);
  }
  return figures;
}

/**
 * Waits for JetStream to recover. Replicas converge without it, so the next fault could otherwise hit a degraded
 * cluster.
 */
async function natsRecovers(project, report, what) {
  const problems = await retryUntilTimeout(async () => {
    const found = await project.natsProblems();
    if (found !== "") throw new Error(found);
  }).catch((error) => error.message);
  report(!problems, `${what}: JetStream recovers on every server`, problems ?? "healthy");
}

/**
 * Waits until all replicas have the same records, all instances are serving, and both agents balance over exactly these
 * instances.
 * @returns `""`, or the remaining difference at the timeout
 */
export async function waitForConvergence(project) {
  const endAtMs = performance.now() + AGREED_WITHIN_MS;
  for (;;) {
    // On a busy machine, one check can take most of the time limit. So give up only after a check that started past the
    // deadline.
    const isLast = performance.now() > endAtMs;
    const difference = await differenceNow(project).catch((error) => error.message);
    if (difference === "" || isLast) return difference;
    await delay(200);
  }
}

async function differenceNow(project) {
  const [first, ...others] = await Promise.all(
    REPLICA_CONTAINERS.map((one) => project.recordsAt(one)),
  );
  for (const [at, records] of others.entries()) {
    const difference = diffLines(first, records);
    if (difference !== "")
      return `server-1 and ${REPLICA_CONTAINERS[at + 1]} differ: ${difference}`;
  }
  const serving = first.filter((line) => line.endsWith(" healthy serving"));
  if (first.length !== INSTANCES || serving.length !== INSTANCES) {
    return `${serving.length} of ${first.length} records serve, not ${INSTANCES}: ${first.join("; ")}`;
  }
  const wanted = serving.map((line) => line.replace(" healthy serving", ""));
  for (const replica of REPLICA_CONTAINERS) {
    const trouble = troubleOf(await project.membersAt(replica));
    if (trouble !== "") return `weir members at ${replica}: ${trouble}`;
  }
  for (const agent of AGENT_CONTAINERS) {
    const difference = diffLines(wanted, (await project.viewOf(agent)).picked);
    if (difference !== "") return `${agent} and the replicas differ: ${difference}`;
  }
  return "";
}

/** @returns `""` when a replica reports that all members are alive and have the same records. */
function troubleOf({ isSynced, members }) {
  if (!isSynced) return "not in sync";
  if (members.length !== REPLICA_CONTAINERS.length) return `${members.length} members`;
  const odd = members.filter(({ isSelf, state, digest }) =>
    isSelf ? false : state !== "ALIVE" || digest !== "agrees",
  );
  return odd.map(({ id, state, digest }) => `${id} is ${state}, its digest ${digest}`).join("; ");
}

function diffLines(wanted, found) {
  const missing = wanted.filter((line) => !found.includes(line));
  const extra = found.filter((line) => !wanted.includes(line));
  return [...missing.map((line) => `-${line}`), ...extra.map((line) => `+${line}`)].join("; ");
}

function sumOf(seen) {
  return {
    requests: seen.reduce((sum, { requests }) => sum + requests, 0),
    failed: seen.reduce((sum, { failed }) => sum + failed, 0),
    slowestMs: Math.max(...seen.map(({ slowestMs }) => slowestMs)),
    firstFailure: seen.map(({ firstFailure }) => firstFailure).find((text) => text !== "") ?? "",
  };
}

/**
 * Checks that policy changes succeed with one NATS server down, and that without a NATS majority they fail while
 * requests continue.
 */
export async function testPolicyChanges(project, report) {
  const apply = (replica, balancing) =>
    project.weir(
      replica,
      ["policy", "apply", "-f", "/dev/stdin"],
      `service: hello\nbalancing: ${balancing}\n`,
    );
  await retryUntilTimeout(() => apply("server-1", "round_robin"));
  report(
    await isInEffect(project, "round_robin"),
    "a policy applied at one replica takes effect at all",
    "round_robin",
  );
  await project.kill("nats-1");
  await retryUntilTimeout(() => apply("server-3", "peak_ewma"));
  report(
    await isInEffect(project, "peak_ewma"),
    "with one NATS server killed policies still change",
    "peak_ewma",
  );
  const loads = await Promise.all(AGENT_CONTAINERS.map((agent) => project.load(agent)));
  await project.kill("nats-2");
  await delay(KILLED_MS);
  const refused = await apply("server-2", "random").then(
    () => "it was accepted",
    (error) =>
      /did not confirm.*(majority|quorum)|cannot be changed/.test(error.message)
        ? ""
        : error.message,
  );
  report(
    refused === "",
    "without a majority of the NATS servers no policy changes",
    refused || "refused",
  );
  report(
    await isInEffect(project, "peak_ewma"),
    "and the previous one stays in effect",
    "peak_ewma",
  );
  await project.kill("nats-3");
  await delay(KILLED_MS);
  await project.start(...NATS_CONTAINERS);
  const after = await waitForConvergence(project);
  const total = sumOf(await Promise.all(loads.map((load) => load.stop())));
  const counts = `${total.requests} GETs, ${total.failed} failed ${total.firstFailure}`;
  report(total.failed === 0, "with all NATS servers down no GET fails", counts);
  report(after === "", "all agree after it", after || "yes");
  await natsRecovers(project, report, "all NATS servers are killed");
  // Either policy is valid: if nats-3 was still the stream's leader, the new quorum may commit the unconfirmed write in
  // nats-3's log.
  report(
    await isInEffect(project, "peak_ewma", "random"),
    "policies survive the restart of all NATS servers",
    "the last confirmed change, or the unconfirmed change after it",
  );
  await retryUntilTimeout(() => apply("server-2", "least_request"));
  report(await isInEffect(project, "least_request"), "and can be changed again", "least_request");
}

/** Retries `act`, because a JetStream election after a crash takes 4 to 9 s. */
async function retryUntilTimeout(act) {
  const endAtMs = performance.now() + AGREED_WITHIN_MS;
  for (;;) {
    try {
      return await act();
    } catch (error) {
      if (performance.now() > endAtMs) throw error;
      await delay(500);
    }
  }
}

/** Whether all replicas report the same policy out of `allowed`, and all agents use it, within the time limit. */
async function isInEffect(project, ...allowed) {
  const endAtMs = performance.now() + AGREED_WITHIN_MS;
  const holds = async () => {
    const told = await Promise.all(
      REPLICA_CONTAINERS.map((one) => project.weir(one, ["policy", "get", "hello", "-o", "json"])),
    );
    const followed = await Promise.all(AGENT_CONTAINERS.map((agent) => project.viewOf(agent)));
    return allowed.some(
      (balancing) =>
        told.every((text) => text.includes(`"${balancing}"`)) &&
        followed.every(({ policies }) => policies["default/hello"] === balancing),
    );
  };
  while (performance.now() < endAtMs) {
    if (await holds().catch(() => false)) return true;
    await delay(200);
  }
  return false;
}
