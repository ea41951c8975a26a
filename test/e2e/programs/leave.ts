import { freePort } from "../../support/harness/free-port.ts";
import { acceptsConnections } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadGenerator } from "../../support/load/load.ts";
import { type AgentProcess, fetchRetryCount, startAgent } from "../harness/agents.ts";
import {
  type ControlPlane,
  startControlPlane,
  waitUntilSettled,
} from "../harness/control-plane.ts";
import {
  buildRunOutcome,
  checkRequestRate,
  LOADED_SERVICE,
  loadFailureLines,
  type RunOutcome,
  type RunScale,
  SLOW_SHARE,
} from "../harness/scale.ts";
import { waitUntilServed } from "../harness/served.ts";
import { type Program, Stage } from "../harness/stage.ts";
import { PLAIN_PROGRAMS, type WebProgram, webPrograms } from "./leave-programs.ts";

/** The request rate limit. Low, because some of the tested programs are slow development servers. */
const MAX_RATE = 100;

interface Running {
  readonly web: WebProgram;
  readonly port: number;
  readonly agent: Program;
}

interface Setting {
  readonly stage: Stage;
  readonly plane: ControlPlane;
  readonly load: LoadGenerator;
  readonly front: AgentProcess;
}

/**
 * Replaces several kinds of programs under load, without retries, using only SIGTERM to `weir agent -- COMMAND`. No
 * request may fail, and no program's port may stay in use.
 */
export function runSigtermDeploy(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const { withInstalled, deploys } = scale.leave;
    const webs = withInstalled ? await webPrograms() : PLAIN_PROGRAMS;
    const plane = await startControlPlane(stage, { settleAfter: "1s" });
    const config = {
      subscribe: [LOADED_SERVICE],
      policy: "round_robin",
      retries: { attempts: 0 },
      // On a busy machine, a newly started program is slow to accept connections.
      timeouts: { connect: "10s" },
    };
    const front = await startAgent(stage, { id: "front", controlPlane: plane.address, config });
    let running = await Promise.all(webs.map((web) => start(stage, plane, web, 0)));
    await waitUntilKnown(front, running);
    await waitUntilSettled(plane);
    const requestsPerSecond = Math.min(scale.requestsPerSecond, MAX_RATE);
    const load = new LoadGenerator({ targets: [front], requestsPerSecond, slowShare: SLOW_SHARE });
    const setting = { stage, plane, load, front };
    stage.note(`${requestsPerSecond} requests/s to ${running.length} programs`);
    const leftBehind: string[] = [];
    for (let deploy = 1; deploy <= deploys; deploy++) {
      const replacements: Running[] = [];
      for (const old of running) {
        replacements.push(await replace(setting, old, deploy));
        if (await acceptsConnections(old.port)) leftBehind.push(old.agent.name);
      }
      running = replacements;
    }
    const retries = await fetchRetryCount([front]);
    const report = await load.finish();
    const figures = {
      requests: report.requests,
      failed: report.failed,
      posts: report.posts,
      retries,
      replaced: deploys * webs.length,
      left_behind: leftBehind.length,
      latency_ms_p99: report.latencyMs.p99,
    };
    return buildRunOutcome("leave", figures, [
      ...loadFailureLines(report),
      ...checkRequestRate(report, requestsPerSecond * 0.9),
      ...leftBehind.map((name) => `${name} still listened when its agent had ended`),
    ]);
  });
}

async function start(
  stage: Stage,
  { address }: ControlPlane,
  web: WebProgram,
  deploy: number,
): Promise<Running> {
  const port = await freePort();
  const name = `${web.kind}-${deploy}`;
  const agent = stage.weir(name, [
    ...["agent", "--control-plane", address, "--listen", "127.0.0.1:0", "--admin", "127.0.0.1:0"],
    ...["--service", LOADED_SERVICE, "--instance", name, "--port", `${port}`, "--health", "/"],
    ...["--", "env", `NAME=${name}`, `PORT=${port}`, ...web.command(port)],
  ]);
  return { web, port, agent };
}

async function waitUntilKnown(front: AgentProcess, programs: readonly Running[]): Promise<void> {
  const names = programs.map(({ agent }) => agent.name);
  await waitUntil(`the agent knows ${names.join(", ")}`, async () => {
    const page = await (await fetch(`${front.adminOrigin}/endpoints`)).text();
    return names.every((name) => page.includes(`"${name}"`));
  });
}

async function replace(
  { stage, plane, load, front }: Setting,
  old: Running,
  deploy: number,
): Promise<Running> {
  const replacement = await start(stage, plane, old.web, deploy);
  await waitUntilKnown(front, [replacement]);
  await waitUntilServed(load, [front], [replacement.agent.name]);
  old.agent.signal("SIGTERM");
  const exit = await old.agent.exited;
  stage.note(`${old.agent.name} was replaced; its agent ended with ${exit}`);
  return replacement;
}
