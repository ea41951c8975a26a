import { setTimeout as delay } from "node:timers/promises";
import { IDLE_GRACE_MS } from "../../../src/apps/agent/runtime/listener-set.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadGenerator } from "../../support/load/load.ts";
import { type AgentProcess, startAgent } from "../harness/agents.ts";
import { getServerStatus, startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
import { RENEWALS_PER_LEASE, Registrar } from "../harness/registrar.ts";
import {
  buildRunOutcome,
  checkRequestRate,
  LOADED_SERVICE,
  loadFailureLines,
  type RunOutcome,
  type RunScale,
} from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";

const AGENTS = ["agent-a", "agent-b"];

/** Long enough for every agent to write its last-known-good file before the server dies. */
const WARM_UP_MS = 3_000;

/** How long the load continues after the server has settled and every lease has been renewed. */
const RECOVERY_MS = 1_000;

/** The timeout for a graceful shutdown, which waits for one more request on each open connection. */
const END_TIMEOUT_MS = 20_000;

/**
 * Kills the control plane under keep-alive load, and restarts one of two agents from its last-known-good file during
 * the outage. No request may fail, even after the server returns.
 */
export function runControlPlaneOutage(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const plane = await startControlPlane(stage, { settleAfter: scale.settleAfter });
    const registrar = new Registrar(stage, plane, LOADED_SERVICE, undefined, scale.leaseMs);
    for (let number = 1; number <= scale.instances; number++) {
      await registrar.register(await stage.nginx({ name: `orders-${number}` }));
    }
    const agents: AgentProcess[] = [];
    const config = { subscribe: [LOADED_SERVICE] };
    for (const id of AGENTS)
      agents.push(await startAgent(stage, { id, controlPlane: plane.address, config }));
    const load = new LoadGenerator({
      targets: agents,
      requestsPerSecond: scale.requestsPerSecond,
      slowShare: scale.slowShare,
    });
    await delay(WARM_UP_MS);
    const server = plane.program();
    server.signal("SIGKILL");
    await server.exited;
    stage.note("the control plane is dead");
    await delay(scale.headlessMs / 3);
    for (const agent of agents.slice(-1)) await restartUnderLoad(stage, load, agent);
    await delay((scale.headlessMs * 2) / 3);
    const headlessReport = await load.report();
    await plane.restart();
    stage.note("the control plane is back");
    await waitUntil("the agents are back", async () => {
      return (await getServerStatus(plane)).watchCount >= AGENTS.length;
    });
    // Once the server is settled, agents remove any instance that has not registered again.
    await waitUntilSettled(plane);
    stage.note("the control plane is settled");
    await delay(scale.leaseMs / RENEWALS_PER_LEASE + RECOVERY_MS);
    const report = await load.finish();
    const figures = {
      requests: report.requests,
      failed: report.failed,
      failed_headless: headlessReport.failed,
      refused_while_restarting: report.refusedWhileRestarting,
      requests_per_second: Math.round(report.requests / report.seconds),
      latency_ms_p50: report.latencyMs.p50,
      latency_ms_p99: report.latencyMs.p99,
    };
    const shortfalls = [
      ...loadFailureLines(report),
      ...checkRequestRate(report, scale.requestsPerSecond * 0.8),
      ...everyAgentServed(report.served),
    ];
    return buildRunOutcome("headless", figures, shortfalls);
  });
}

/**
 * Restarts an agent. The load continues briefly so that open connections receive `connection: close`. It stops before
 * the agent closes idle connections, because a request racing that close fails with any HTTP/1.1 server.
 */
async function restartUnderLoad(
  stage: Stage,
  load: LoadGenerator,
  agent: AgentProcess,
): Promise<void> {
  const program = agent.program();
  load.setMode(agent.id, "restarting");
  program.signal("SIGTERM");
  const patience = setTimeout(() => program.signal("SIGKILL"), END_TIMEOUT_MS);
  await delay(IDLE_GRACE_MS / 2);
  load.setMode(agent.id, "off");
  const exit = await program.exited;
  clearTimeout(patience);
  if (exit !== 0) throw new Error(`${agent.id} ended with ${exit} instead of 0 after SIGTERM`);
  stage.note(`${agent.id} has ended`);
  await agent.restart();
  load.setMode(agent.id, "on");
  stage.note(`${agent.id} is ready again, without a control plane`);
}

function everyAgentServed(served: readonly { readonly target: string }[]): string[] {
  const missing = AGENTS.filter((id) => !served.some(({ target }) => target === id));
  return missing.map((id) => `${id} answered nothing`);
}
