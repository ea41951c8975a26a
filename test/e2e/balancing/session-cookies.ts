import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import type { Nginx } from "../../support/third-party/nginx.ts";
import { startAgent } from "../harness/agents.ts";
import { startControlPlane, waitUntilSettled } from "../harness/control-plane.ts";
import { drainAndKill } from "../harness/drain-and-kill.ts";
import { Registrar } from "../harness/registrar.ts";
import {
  buildRunOutcome,
  LOADED_SERVICE,
  type RunOutcome,
  type RunScale,
} from "../harness/scale.ts";
import { Stage } from "../harness/stage.ts";
import { CookieClients } from "./visitors.ts";

/** Sessions leave a draining instance after this time. */
const SESSION_DRAIN = "2s";

const POLICY = {
  service: LOADED_SERVICE,
  balancing: { policy: "adaptive", session: "cookie:home", sessionDrain: SESSION_DRAIN },
};

/**
 * Clients with cookies send requests through two agents while the service doubles in size. One instance then drains,
 * and is killed once SAFE. No request may fail, and only the drained instance's clients may move.
 */
export function runSessionCookieTest(
  { sessions, settleAfter, isSmall, requestsPerSecond }: RunScale,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const plane = await startControlPlane(stage, { settleAfter });
    const registrar = new Registrar(stage, plane, LOADED_SERVICE);
    const olds = await joinFive(stage, registrar, "old");
    await apply(stage, plane.address);
    const config = { subscribe: [LOADED_SERVICE], retries: { attempts: 0 } };
    const agents = [
      await startAgent(stage, { id: "agent-a", controlPlane: plane.address, config }),
      await startAgent(stage, { id: "agent-b", controlPlane: plane.address, config }),
    ];
    await waitUntilSettled(plane);
    const visitors = new CookieClients(agents, seededRandom(7));
    stage.onClose(() => visitors.close());
    visitors.add(sessions);
    await visitors.round();
    stage.note(`${sessions} clients have a session at one of ${visitors.instances.size} instances`);
    const finish = visitors.keepAsking(isSmall ? requestsPerSecond : undefined);
    const news = await joinFive(stage, registrar, "new");
    const [drained] = olds;
    if (drained === undefined) throw new Error("there is no instance to drain");
    const settled = visitors.countAt(drained.name);
    const { commandMs } = await drainAndKill(stage, plane, LOADED_SERVICE, drained);
    await registrar.deregister(drained);
    stage.note(
      `${drained.name} with ${settled} clients: SAFE after ${commandMs.toFixed(0)} ms, killed`,
    );
    await finish();
    // Add new clients, which must spread over all instances, and let every client send another request.
    visitors.add(sessions);
    await visitors.round();
    return summarise(visitors, sessions, drained, olds.length + news.length - 1);
  });
}

async function joinFive(stage: Stage, registrar: Registrar, name: string): Promise<Nginx[]> {
  const joined: Nginx[] = [];
  for (let number = 1; number <= 5; number++) {
    const nginx = await stage.nginx({ name: `${name}-${number}` });
    await registrar.register(nginx);
    joined.push(nginx);
  }
  return joined;
}

async function apply(stage: Stage, server: string): Promise<void> {
  const file = join(stage.directory, "policy.yaml");
  await writeFile(file, JSON.stringify(POLICY));
  await stage.commandOutput(["policy", "apply", "-f", file, "--server", server]);
}

function summarise(
  visitors: CookieClients,
  sessions: number,
  drained: Nginx,
  instances: number,
): RunOutcome {
  const moved = visitors.movedFrom.get(drained.name) ?? 0;
  let needlessly = 0;
  for (const [name, count] of visitors.movedFrom) if (name !== drained.name) needlessly += count;
  const figures = {
    requests: visitors.requests,
    failed: visitors.failures.length,
    moved_needlessly_percent: (100 * needlessly) / sessions,
    sessions,
    moved_from_drained: moved,
  };
  const shortfalls = [
    ...visitors.failures.slice(0, 10),
    ...(needlessly === 0 ? [] : [`${needlessly} clients moved although their instance was there`]),
    ...(moved > 0 ? [] : ["the drained instance had no clients"]),
    ...(visitors.instances.size === instances
      ? []
      : [`clients are at ${visitors.instances.size} of ${instances} instances`]),
  ];
  return buildRunOutcome("sessions", figures, shortfalls);
}
