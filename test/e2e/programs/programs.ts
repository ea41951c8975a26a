import { mkdtemp } from "node:fs/promises";
import { join } from "node:path";
import { freePort } from "../../support/harness/free-port.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { LoadGenerator } from "../../support/load/load.ts";
import { fetchRetryCount, startAgent } from "../harness/agents.ts";
import { startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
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
import { type ProgramMaker, SIGNALLED_PROGRAMS } from "./signalled-programs.ts";

/** The request rate limit. gunicorn has only 32 threads, and each slow request occupies one. */
const MAX_RATE = 200;

/** The wait is longer than a slow request, so that requests are in flight when each signal arrives. */
const STEADY_MS = 3_000;

/**
 * Reloads and then stops nginx, gunicorn and a Node server under load, each by its own signals to `weir agent -- COMMAND`.
 * No request may fail, every reload must take effect, and every agent must end with its program's exit code 0.
 */
export function runProgramSignalChecks(
  scale: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const plane = await startControlPlane(stage, { settleAfter: "1s" });
    const config = {
      subscribe: [LOADED_SERVICE],
      policy: "round_robin",
      timeouts: { connect: "10s" },
    };
    const front = await startAgent(stage, { id: "front", controlPlane: plane.address, config });
    // An extra program serves the requests after all the others have stopped.
    const makers = [...SIGNALLED_PROGRAMS, ...SIGNALLED_PROGRAMS.slice(-1)];
    const all = await Promise.all(makers.map((make, i) => start(stage, plane.address, make, i)));
    await waitUntil("the agent knows all programs", async () => {
      const page = await (await fetch(`${front.adminOrigin}/endpoints`)).text();
      return all.every(({ agent }) => page.includes(`"${agent.name}"`));
    });
    await waitUntilSettled(plane);
    const requestsPerSecond = Math.min(scale.requestsPerSecond, MAX_RATE);
    const load = new LoadGenerator({
      targets: [front],
      requestsPerSecond,
      slowShare: scale.slowShare,
    });
    const serves = async (name: string): Promise<void> => {
      await waitUntilServed(load, [front], [name]);
      await new Promise((resolve) => setTimeout(resolve, STEADY_MS));
    };
    const wrongExits: string[] = [];
    const tried = all.slice(0, -1);
    for (const [index, { program, agent }] of tried.entries()) {
      // The later programs have been under load since the first one's turn.
      if (scale.isSmall && index > 0) await waitUntilServed(load, [front], [agent.name]);
      else await serves(agent.name);
      await program.configure(`${agent.name}-reloaded`);
      agent.signal(program.reload);
      await serves(`${agent.name}-reloaded`);
      agent.signal(program.stop);
      const exit = await agent.exited;
      stage.note(
        `${program.kind}: reloaded by ${program.reload}, stopped by ${program.stop}, exit code ${exit}`,
      );
      if (exit !== 0) wrongExits.push(`the agent of ${program.kind} ended with ${exit}`);
    }
    const retries = await fetchRetryCount([front]);
    const report = await load.finish();
    const { requests, failed, posts } = report;
    return buildRunOutcome(
      "programs",
      { programs: tried.length, requests, failed, posts, retries },
      [
        ...loadFailureLines(report),
        ...checkRequestRate(report, requestsPerSecond * 0.9),
        ...wrongExits,
      ],
    );
  });
}

async function start(stage: Stage, controlPlane: string, make: ProgramMaker, index: number) {
  const port = await freePort();
  const program = await make(await mkdtemp(join(stage.directory, "program-")), port);
  const name = `${program.kind}-${index}`;
  await program.configure(name);
  const agent = stage.weir(name, [
    ...[
      "agent",
      "--control-plane",
      controlPlane,
      "--listen",
      "127.0.0.1:0",
      "--admin",
      "127.0.0.1:0",
    ],
    ...["--service", LOADED_SERVICE, "--instance", name, "--port", `${port}`, "--health", "/"],
    ...["--forward-sighup", "--", ...program.command],
  ]);
  return { program, agent };
}
