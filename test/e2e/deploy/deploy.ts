import { LoadGenerator } from "../../support/load/load.ts";
import type { LoadTestReport } from "../../support/load/load-protocol.ts";
import type { Nginx } from "../../support/third-party/nginx.ts";
import { type AgentProcess, fetchRetryCount, startAgent } from "../harness/agents.ts";
import {
  type ControlPlane,
  startControlPlane,
  waitUntilSettled,
} from "../harness/control-plane.ts";
import { type DrainStats, drainAndKill } from "../harness/drain-and-kill.ts";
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

const AGENTS = ["agent-a", "agent-b", "agent-c"];

/** The minimum requests per second that the deploy must sustain for the zero-failure claim to count. */
const CLAIMED_RATE = 1_000;

/**
 * Replaces all instances one by one under load, without retries. Each instance is killed as soon as `weir drain`
 * reports SAFE. No request may fail.
 */
export function runDeployTest(scale: RunScale, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const plane = await startControlPlane(stage, { settleAfter: scale.settleAfter });
    const registrar = new Registrar(stage, plane, LOADED_SERVICE);
    const olds: Nginx[] = [];
    for (let number = 1; number <= scale.instances; number++) {
      const nginx = await stage.nginx({ name: `old-${number}` });
      await registrar.register(nginx);
      olds.push(nginx);
    }
    const agents: AgentProcess[] = [];
    const config = {
      subscribe: [LOADED_SERVICE],
      retries: { attempts: 0 },
      workers: scale.workers ?? 1,
    };
    for (const id of AGENTS)
      agents.push(await startAgent(stage, { id, controlPlane: plane.address, config }));
    const load = new LoadGenerator({
      targets: agents,
      requestsPerSecond: scale.requestsPerSecond,
      slowShare: scale.slowShare,
    });
    stage.note(
      `${scale.requestsPerSecond} requests/s over ${agents.length} agents to ${olds.length} instances`,
    );
    await waitUntilSettled(plane);
    stage.note("the server is settled");
    const drains: DrainStats[] = [];
    for (const old of olds)
      drains.push(await replace({ stage, plane, registrar, load, agents }, old));
    const retries = await fetchRetryCount(agents);
    return summarise(scale, await load.finish(), retries, drains);
  });
}

interface Setting {
  readonly stage: Stage;
  readonly plane: ControlPlane;
  readonly registrar: Registrar;
  readonly load: LoadGenerator;
  readonly agents: readonly AgentProcess[];
}

async function replace(
  { stage, plane, registrar, load, agents }: Setting,
  old: Nginx,
): Promise<DrainStats> {
  const replacement = await stage.nginx({ name: old.name.replace("old", "new") });
  await registrar.register(replacement);
  await waitUntilServed(load, agents, [replacement.name]);
  const drain = await drainAndKill(stage, plane, LOADED_SERVICE, old);
  await registrar.deregister(old);
  stage.note(
    `${old.name}: SAFE after ${drain.waitedMs.toFixed(0)} ms (command ${drain.commandMs.toFixed(0)} ms), killed`,
  );
  return drain;
}

function summarise(
  scale: RunScale,
  report: LoadTestReport,
  retries: number,
  drains: readonly DrainStats[],
): RunOutcome {
  const figures = {
    requests: report.requests,
    failed: report.failed,
    retries,
    drain_ms_max: Math.round(Math.max(...drains.map(({ commandMs }) => commandMs))),
    drain_wait_ms_max: Math.round(Math.max(...drains.map(({ waitedMs }) => waitedMs))),
    requests_per_second: Math.round(report.requests / report.seconds),
    posts: report.posts,
    latency_ms_p50: report.latencyMs.p50,
    latency_ms_p99: report.latencyMs.p99,
  };
  const shortfalls = [
    ...loadFailureLines(report),
    ...checkRequestRate(report, Math.min(CLAIMED_RATE, scale.requestsPerSecond * 0.9)),
    ...drains
      .filter(({ agentCount }) => agentCount !== AGENTS.length)
      .map(({ agentCount }) => `a drain waited for ${agentCount} of ${AGENTS.length} agents`),
    ...(retries === 0 ? [] : [`${retries} retries, although they are switched off`]),
  ];
  return buildRunOutcome("deploy", figures, shortfalls);
}
