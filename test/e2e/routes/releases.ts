import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { RegistrableProcess, Registrar } from "../harness/registrar.ts";
import type { Stage } from "../harness/stage.ts";
import { startVersionInstance } from "./versions.ts";

/** Release scenarios, each with its own service. A scenario throws if its outcome is wrong. */

type Version = Parameters<typeof startVersionInstance>[2];

export interface ReleaseScenarioContext {
  readonly stage: Stage;
  readonly service: string;
  readonly registrar: Registrar;
  /** The flags of `weir rollout start`. */
  readonly plan: readonly string[];
  weir(...args: string[]): ReturnType<Stage["command"]>;
  /** @returns the version that responded */
  ask(service?: string): Promise<string>;
  /** Sends requests until `work` is done. */
  underLoad<Result>(work: () => Promise<Result>): Promise<Result>;
}

/** A release scenario. @returns the final state of its rollout */
export type ReleaseScenario = (team: ReleaseScenarioContext) => Promise<string>;

export const BASELINE_VERSION_BEHAVIOUR = { failedShare: 0.005, delayMs: 20 };

function check(isRight: boolean, what: string): void {
  if (!isRight) throw new Error(what);
}

async function deploy(
  { stage, registrar }: ReleaseScenarioContext,
  name: string,
  version: Version = BASELINE_VERSION_BEHAVIOUR,
): Promise<RegistrableProcess> {
  const process = await startVersionInstance(stage, name, version);
  await registrar.register(process);
  return process;
}

async function rollout(team: ReleaseScenarioContext, action: string, ...flags: string[]) {
  const { exit, stdout, stderr } = await team.weir(
    "rollout",
    action,
    team.service,
    ...flags,
    "-o",
    "json",
  );
  return {
    exit,
    state: "",
    to: "",
    detail: stderr,
    ...(stdout === "" ? {} : JSON.parse(stdout).rollout),
  };
}

async function apply({ stage, service, weir }: ReleaseScenarioContext, document: object | string) {
  const file = join(stage.directory, `${service}.yaml`);
  await writeFile(file, typeof document === "string" ? document : JSON.stringify(document));
  return weir("apply", "-f", file, "--wait");
}

/** Sends 200 requests, and checks that `version` serves between `least` and `most` percent. */
async function checkShare(
  team: ReleaseScenarioContext,
  version: string,
  least: number,
  most: number,
  service?: string,
) {
  const answers: string[] = [];
  while (answers.length < 200)
    answers.push(...(await Promise.all(Array.from({ length: 20 }, () => team.ask(service)))));
  const percent = answers.filter((one) => one === version).length / 2;
  check(percent >= least && percent <= most, `${version} gets ${percent} %`);
}

/** Builds a scenario that runs `weir rollout start --wait` under load, and expects the state `wanted`. */
export function buildReleaseScenario(
  fresh: Version,
  wanted: "promoted" | "rolled-back",
  old: Version = BASELINE_VERSION_BEHAVIOUR,
  why = "",
): ReleaseScenario {
  return async (team) => {
    await deploy(team, "v1", old);
    await deploy(team, "v2", fresh);
    const end = await team.underLoad(() =>
      rollout(team, "start", "--to=version=v2", ...team.plan, "--wait"),
    );
    team.stage.note(`${team.service}: ${end.state}: ${end.detail}`);
    const isPromoted = wanted === "promoted";
    check(end.state === wanted && end.exit === (isPromoted ? 0 : 1), `${end.state}: ${end.detail}`);
    check(end.detail.includes(why), `the reason is: ${end.detail}`);
    await checkShare(team, isPromoted ? "v2" : "v1", 100, 100);
    return end.state;
  };
}

/** Deploys v1 and v2, starts a rollout, and pauses it once every agent has applied the first step. */
async function halfWay(team: ReleaseScenarioContext, steps: string): Promise<RegistrableProcess> {
  await deploy(team, "v1");
  const fresh = await deploy(team, "v2");
  await rollout(team, "start", "--to=version=v2", `--steps=${steps}`, "--step-time=1h");
  await team.ask();
  await rollout(team, "pause", "--wait");
  return fresh;
}

export const RELEASE_SCENARIOS = {
  good: buildReleaseScenario(BASELINE_VERSION_BEHAVIOUR, "promoted"),
  errors: buildReleaseScenario({ ...BASELINE_VERSION_BEHAVIOUR, failedShare: 0.05 }, "rolled-back"),
  slow: buildReleaseScenario({ ...BASELINE_VERSION_BEHAVIOUR, delayMs: 90 }, "rolled-back"),
  hangs: buildReleaseScenario(
    { ...BASELINE_VERSION_BEHAVIOUR, failedShare: 0.33, fault: "hang" },
    "rolled-back",
  ),
  "not-found": buildReleaseScenario({ failedShare: 1, fault: "404" }, "rolled-back"),
  repair: buildReleaseScenario(BASELINE_VERSION_BEHAVIOUR, "promoted", {
    ...BASELINE_VERSION_BEHAVIOUR,
    failedShare: 0.6,
  }),
  "one-operation": buildReleaseScenario(
    { ...BASELINE_VERSION_BEHAVIOUR, failedShare: 0.25, faultyPath: "/pay" },
    "rolled-back",
    BASELINE_VERSION_BEHAVIOUR,
    "GET /pay",
  ),
  async silent(team) {
    await deploy(team, "v1");
    await deploy(team, "v2");
    const end = await rollout(
      team,
      "start",
      "--to=version=v2",
      "--step-time=10s",
      "--step-timeout=30s",
      "--wait",
    );
    check(end.state === "too-few-requests" && end.exit === 7, `${end.state}, exit ${end.exit}`);
    return end.state;
  },
  async unhealthy(team) {
    await deploy(team, "v1");
    await rollout(team, "start", "--to=version=v2", "--step-timeout=45s");
    check((await rollout(team, "promote", "--wait")).exit === 6, "the promotion is not refused");
    const end = await rollout(team, "status", "--wait");
    check(end.state === "rolled-back" && end.exit === 1, `${end.state}, exit ${end.exit}`);
    return end.state;
  },
  async undone(team) {
    await halfWay(team, "50");
    await rollout(team, "promote", "--wait");
    await checkShare(team, "v2", 100, 100);
    const end = await rollout(team, "undo", "--wait");
    await checkShare(team, "v1", 100, 100);
    return end.state;
  },
  async subset(team) {
    const name = `${team.service}-edge`;
    const backends = [{ service: team.service, subset: { pool: "" } }];
    await halfWay(team, "1");
    await apply(team, { kind: "Route", name, spec: { rules: [{ backends }] } });
    await checkShare(team, "v1", 94, 100, name);
    const end = await rollout(team, "abort", "--wait");
    await checkShare(team, "v1", 100, 100, name);
    return end.state;
  },
  async pipeline(team) {
    await halfWay(team, "50");
    const saved = (await team.weir("get", "rollout", team.service)).stdout.replace(
      /^etag:.*$/m,
      "",
    );
    const spec = { backends: [{ subset: { version: "v1" } }] };
    const { exit } = await apply(team, { kind: "Route", name: team.service, spec });
    check(exit === 6, "the older Route is not refused");
    await checkShare(team, "v2", 30, 70);
    await rollout(team, "abort", "--wait");
    check((await apply(team, saved)).exit === 0, "the saved file fails");
    await checkShare(team, "v1", 100, 100);
    return (await rollout(team, "status")).state;
  },
  async returning(team) {
    const fresh = await halfWay(team, "50");
    await rollout(team, "abort", "--wait");
    await team.registrar.deregister(fresh);
    await delay(1_000);
    await rollout(team, "start", "--to=version=v3");
    await rollout(team, "pause", "--wait");
    await team.registrar.register({ ...fresh, name: "v2-again" });
    await delay(1_000);
    await checkShare(team, "v1", 100, 100);
    return (await rollout(team, "abort")).state;
  },
  async automatic(team) {
    const reached = (to: string) =>
      waitUntil(`a rollout to ${to}`, async () => (await rollout(team, "status")).to === to, {
        timeoutMs: 120_000,
      });
    await deploy(team, "v1");
    const spec = { rollout: { label: "version", steps: [5, 50, 100], stepTime: "10s" } };
    await apply(team, { kind: "Policy", name: team.service, spec });
    await reached("version=v1");
    await team.ask();
    await deploy(team, "v2", { failedShare: 0.5 });
    await checkShare(team, "v2", 0, 15);
    await reached("version=v2");
    const bad = await team.underLoad(() => rollout(team, "status", "--wait"));
    check(bad.state === "rolled-back", `v2 is ${bad.state}`);
    await deploy(team, "v3");
    await reached("version=v3");
    const good = await team.underLoad(() => rollout(team, "status", "--wait"));
    await checkShare(team, "v3", 100, 100);
    return good.state;
  },
} satisfies Record<string, ReleaseScenario>;
