import { setTimeout as delay } from "node:timers/promises";
import { LoadGenerator } from "../../support/load/load.ts";
import type { LoadTestReport } from "../../support/load/load-protocol.ts";
import type { Nginx } from "../../support/third-party/nginx.ts";
import { type AgentProcess, fetchRetryCount, startAgent } from "../harness/agents.ts";
import { type ControlPlane, getServerStatus, startControlPlane } from "../harness/control-plane.ts";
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
import { type InstanceHost, startHost } from "./hosts.ts";
import { EndpointPickTracker } from "./pick-watch.ts";

const AGENTS = ["agent-a", "agent-b", "agent-c"];

/** How long agents may still pick a dead instance after its lease ends: the expiry interval plus propagation. */
const LEASE_SLACK_MS = 2_000;

/** Long enough for the probes to detect one killed instance before the next is killed. */
const BETWEEN_DEATHS_MS = 1_500;

const FREEZE_SAMPLE_MS = 250;

interface Death {
  readonly name: string;
  readonly atMs: number;
}

/**
 * Kills instances one by one under load, with retries, each after its replacement serves traffic. Then kills whole
 * hosts, including the agent, so that leases must expire. No GET may fail, and no agent may pick a dead instance for
 * longer than its lease.
 */
export function runKillTest(scale: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const plane = await startControlPlane(stage, { settleAfter: scale.settleAfter });
    const names = Array.from({ length: scale.instances }, (_, index) => `old-${index + 1}`);
    const old = await startHost(stage, plane, { id: "host-old", names, leaseMs: scale.leaseMs });
    const agents: AgentProcess[] = [];
    const config = { subscribe: [LOADED_SERVICE], retries: { attempts: 2 } };
    for (const id of AGENTS)
      agents.push(await startAgent(stage, { id, controlPlane: plane.address, config }));
    const load = new LoadGenerator({
      targets: agents,
      requestsPerSecond: scale.requestsPerSecond,
      slowShare: 0,
    });
    const picks = new EndpointPickTracker(stage, agents);
    const freezes = watchFreezes(stage, plane);
    await waitUntilServed(load, agents, names);
    stage.note(
      `${scale.requestsPerSecond} requests/s over ${agents.length} agents to ${names.length} instances`,
    );
    const deaths: Death[] = [];
    const hosts: InstanceHost[] = [];
    for (const instance of old.instances) {
      const name = instance.name.replace("old", "new");
      const host = await startHost(stage, plane, {
        id: `host-${name}`,
        names: [name],
        leaseMs: scale.leaseMs,
      });
      hosts.push(host);
      await waitUntilServed(load, agents, [name]);
      deaths.push(await die(stage, instance));
      await delay(BETWEEN_DEATHS_MS);
    }
    for (const host of hosts.slice(0, scale.hostDeaths)) {
      host.agent.program().signal("SIGKILL");
      for (const instance of host.instances) deaths.push(await die(stage, instance));
      await delay(scale.leaseMs + LEASE_SLACK_MS);
    }
    // The load outlasts the limit, so that a late pick can be seen.
    await delay((scale.isSmall ? 0 : scale.leaseMs) + LEASE_SLACK_MS);
    const retries = await fetchRetryCount(agents);
    const report = await load.finish();
    return summarise({ scale, report, retries, deaths, picks, frozenScopes: freezes.size });
  });
}

async function die(stage: Stage, instance: Nginx): Promise<Death> {
  const atMs = await instance.kill();
  stage.note(`${instance.name} killed`);
  return { name: instance.name, atMs };
}

/** Polls the server, and adds each scope whose lease expiry is frozen to the returned set. */
function watchFreezes(stage: Stage, plane: ControlPlane): Set<string> {
  const scopes = new Set<string>();
  const timer = setInterval(() => {
    getServerStatus(plane).then(
      ({ frozen }) => {
        for (const { scope, reason } of frozen) {
          if (!scopes.has(scope)) stage.note(`expiry of ${scope} is frozen: ${reason}`);
          scopes.add(scope);
        }
      },
      () => undefined,
    );
  }, FREEZE_SAMPLE_MS);
  stage.onClose(() => {
    clearInterval(timer);
    return undefined;
  });
  return scopes;
}

interface Findings {
  readonly scale: RunScale;
  readonly report: LoadTestReport;
  readonly retries: number;
  readonly deaths: readonly Death[];
  readonly picks: EndpointPickTracker;
  readonly frozenScopes: number;
}

function summarise({ scale, report, retries, deaths, picks, frozenScopes }: Findings): RunOutcome {
  const unseen: string[] = [];
  let lastPickMs = 0;
  for (const { name, atMs } of deaths) {
    const pickMs = picks.lastPickMs(name);
    if (pickMs === undefined)
      unseen.push(`the agents' metrics show no pick of ${name}, dead or alive`);
    else lastPickMs = Math.max(lastPickMs, pickMs - atMs);
  }
  const figures = {
    requests: report.requests,
    failed: report.failedGets,
    retries,
    last_pick_after_death_ms_max: lastPickMs,
    freezes: frozenScopes,
    deaths: deaths.length,
    failed_posts: report.failed - report.failedGets,
    requests_per_second: Math.round(report.requests / report.seconds),
    latency_ms_p50: report.latencyMs.p50,
    latency_ms_p99: report.latencyMs.p99,
  };
  const allowedMs = scale.leaseMs + LEASE_SLACK_MS;
  const shortfalls = [
    ...(report.failedGets === 0 ? [] : loadFailureLines(report)),
    ...unseen,
    ...checkRequestRate(report, scale.requestsPerSecond * 0.8),
    ...(lastPickMs <= allowedMs
      ? []
      : [`a pick ${lastPickMs} ms after death; at most ${allowedMs} ms`]),
    ...(frozenScopes === 0 ? [] : [`expiry was frozen in ${frozenScopes} scopes`]),
  ];
  return buildRunOutcome("kill", figures, shortfalls);
}
