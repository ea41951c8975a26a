/** Injects faults into the docker-compose.yml stack one at a time, and checks the mesh during and after each. */
import assert from "node:assert/strict";
import { setTimeout as delay } from "node:timers/promises";
import { errorMessage } from "../../../src/shared/core/mesh-error.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { CheckRecorder } from "../harness/checks.ts";
import { get, natsProblems } from "./probes.ts";
import {
  AGENTS,
  type ComposeProject,
  describeLoad,
  NATS_SERVERS,
  REPLICAS,
  SERVICES,
} from "./project.ts";

/** Downtime of a killed container, long enough for all streams to move elsewhere. */
const KILLED_MS = 6_000;

/** Longer than the 15 s after which a silent replica or NATS server counts as dead. */
const SILENT_MS = 20_000;

/**
 * Shorter than the 15 s request timeout, so that requests sent to a frozen service before probes detect the fault are
 * delayed but do not fail.
 */
const FROZEN_SERVICE_MS = 8_000;

/** The container that suffers each kind of fault, for each kind of program. */
const VICTIMS = [
  { who: "a NATS server", names: NATS_SERVERS, silentMs: SILENT_MS },
  { who: "a replica", names: REPLICAS, silentMs: SILENT_MS },
  { who: "an agent", names: ["agent-1", "agent-2", "agent-1"], silentMs: SILENT_MS },
  { who: "a service's copy", names: ["hello-2", "files-1", "echo-2"], silentMs: FROZEN_SERVICE_MS },
];

type Fault = (project: ComposeProject, victim: string, silentMs: number) => Promise<void>;

/** Each fault ends with its repair. */
const FAULTS: Readonly<Record<string, Fault>> = {
  async "is killed"(project, victim) {
    await project.kill(victim);
    await delay(KILLED_MS);
    await project.compose("start", victim);
  },
  async freezes(project, victim, silentMs) {
    await project.compose("pause", victim);
    await delay(silentMs);
    await project.compose("unpause", victim);
  },
  async "is cut off"(project, victim, silentMs) {
    await project.network("disconnect", victim);
    await delay(silentMs);
    await project.network("connect", victim);
  },
};

export interface Site extends CheckRecorder {
  readonly project: ComposeProject;
}

/** Runs all faults under load through every agent except the victim. @returns the figures */
export async function checkFaults(site: Site): Promise<Record<string, number>> {
  const figures = { requests: 0, failed: 0, slowest_ms: 0, converge_ms_max: 0 };
  for (const { who, names, silentMs } of VICTIMS) {
    for (const [index, [suffers, inject]] of Object.entries(FAULTS).entries()) {
      const victim = names[index] ?? "";
      const what = `${who} ${suffers} (${victim})`;
      const stopLoad = await site.project.load(AGENTS.filter((agent) => agent !== victim));
      await inject(site.project, victim, silentMs);
      const healedAtMs = performance.now();
      await checkAgreement(site, `${what}: all agree after it`);
      const convergeMs = Math.round(performance.now() - healedAtMs);
      const load = await stopLoad();
      figures.requests += load.requests;
      figures.failed += load.failures.length;
      figures.slowest_ms = Math.max(figures.slowest_ms, load.slowestMs);
      figures.converge_ms_max = Math.max(figures.converge_ms_max, convergeMs);
      const isUnharmed = load.requests > 50 && load.failures.length === 0;
      site.report(`${what}: no GET fails`, isUnharmed, describeLoad(load));
      if (NATS_SERVERS.includes(victim)) await checkJetStream(site, what);
    }
  }
  return figures;
}

/**
 * Checks that policy changes succeed with one NATS server down, and that without a NATS majority they fail while
 * requests continue.
 */
export async function checkPolicies(site: Site): Promise<void> {
  const { project, report } = site;
  const apply = (replica: string, balancing: string) =>
    project.weir(
      replica,
      "policy apply -f /dev/stdin",
      `service: hello\nbalancing: ${balancing}\n`,
    );
  const change = async (what: string, replica: string, balancing: string) => {
    // A JetStream election after a crash takes 4 to 9 s.
    await waitUntil(async () => void (await apply(replica, balancing)), { intervalMs: 500 });
    await checkPolicy(site, what, balancing);
  };
  await change("a policy applied at one replica takes effect at all", "server-1", "round_robin");
  await project.kill("nats-1");
  await change("with one NATS server killed policies still change", "server-3", "peak_ewma");
  const stopLoad = await project.load(AGENTS);
  await project.kill("nats-2");
  await delay(KILLED_MS);
  const answer = await apply("server-2", "random").then(() => "it was accepted", errorMessage);
  const isRefused = /did not confirm.*(majority|quorum)|cannot be changed/.test(answer);
  report("without a majority of the NATS servers no policy changes", isRefused, answer);
  await checkPolicy(site, "and the previous one stays in effect", "peak_ewma");
  await project.kill("nats-3");
  await delay(KILLED_MS);
  await project.compose("start", ...NATS_SERVERS);
  await checkAgreement(site, "all NATS servers are killed: all agree after it");
  const load = await stopLoad();
  report("with all NATS servers down no GET fails", load.failures.length === 0, describeLoad(load));
  await checkJetStream(site, "all NATS servers are killed");
  // Either policy is valid: if nats-3 was still the stream's leader, the new quorum may commit the unconfirmed write in
  // nats-3's log.
  await checkPolicy(
    site,
    "policies survive the restart of all NATS servers",
    "peak_ewma",
    "random",
  );
  await change("and can be changed again", "server-2", "least_request");
}

/** Waits until `assertion` passes, and reports its last error otherwise. */
function checkHolds({ checkSoon }: Site, what: string, assertion: () => Promise<void>) {
  return checkSoon(what, () => assertion().then(() => "holds", errorMessage), "holds");
}

/** Replicas converge without JetStream, so the next fault could otherwise hit a degraded cluster. */
function checkJetStream(site: Site, what: string): Promise<void> {
  return checkHolds(site, `${what}: JetStream recovers on every server`, async () =>
    assert.deepEqual(await site.project.probe(REPLICAS[0], natsProblems, NATS_SERVERS), []),
  );
}

/** All replicas report the same policy out of `allowed`, and all agents use it. */
function checkPolicy(site: Site, what: string, ...allowed: string[]): Promise<void> {
  return checkHolds(site, what, async () => {
    const told = await Promise.all(
      REPLICAS.map((replica) => site.project.weir(replica, "policy get hello -o json")),
    );
    const balancing = allowed.find((name) => told.every((text) => text.includes(`"${name}"`)));
    assert.ok(balancing, `the replicas report ${told.join("")}`);
    for (const agent of AGENTS) {
      const services = await servicesAt(site.project, agent);
      assert.equal(services.find(({ service }) => service === "default/hello")?.policy, balancing);
    }
  });
}

/** All replicas have the same records, all instances are serving, and both agents balance over exactly these instances. */
export function checkAgreement(site: Site, what: string): Promise<void> {
  const { project } = site;
  return checkHolds(site, what, async () => {
    const [first = [], ...others] = await Promise.all(
      REPLICAS.map((replica) => recordsAt(project, replica)),
    );
    assert.deepEqual(others, [first, first]);
    const serving = first.filter((line) => line.endsWith(" healthy serving"));
    assert.deepEqual(first, serving);
    assert.equal(serving.length, SERVICES.length * AGENTS.length, serving.join("; "));
    for (const replica of REPLICAS) await assertMembersAgree(project, replica);
    for (const agent of AGENTS) {
      const picked = (await servicesAt(project, agent)).flatMap(({ service, endpoints }) =>
        endpoints
          .filter(({ isPicked }) => isPicked)
          .map(({ id, registrationId }) => `${service} ${id} ${registrationId} healthy serving`),
      );
      assert.deepEqual({ [agent]: picked.sort() }, { [agent]: serving });
    }
  });
}

async function assertMembersAgree(project: ComposeProject, replica: string): Promise<void> {
  const text = await project.weir(replica, "members -o json");
  const { isSynced, members } = JSON.parse(text);
  const agreeing = members.filter(
    ({ isSelf, state, digest }: Record<string, unknown>) =>
      isSelf || (state === "ALIVE" && digest === "agrees"),
  );
  const isComplete = members.length === REPLICAS.length && agreeing.length === REPLICAS.length;
  assert.ok(isSynced && isComplete, `weir members at ${replica}: ${text}`);
}

/** The records of a replica, one line for each instance. */
async function recordsAt(project: ComposeProject, replica: string): Promise<string[]> {
  const urls = SERVICES.map((service) => `http://127.0.0.1:7401/instances?service=${service}`);
  const lines = (await project.probe(replica, get, urls)).flatMap(({ status, body }, index) =>
    (status === 404 ? [] : JSON.parse(body)).map(
      ({ id, registrationId, state, draining }: Record<string, unknown>) =>
        `default/${SERVICES[index]} ${id} ${registrationId} ${state} ${draining ? "draining" : "serving"}`,
    ),
  );
  return lines.sort();
}

interface AgentService {
  readonly service: string;
  readonly policy: string;
  readonly endpoints: readonly Record<string, unknown>[];
}

async function servicesAt(project: ComposeProject, agent: string): Promise<AgentService[]> {
  const [answer] = await project.probe(agent, get, ["http://127.0.0.1:15000/endpoints"]);
  return JSON.parse(answer?.body ?? "").services;
}
