/** One trial: a fresh mesh, one fault or control, and one `weir check`. */
import { monitorEventLoopDelay } from "node:perf_hooks";
import { setTimeout as delay } from "node:timers/promises";
import type { Random } from "../../../src/shared/core/random.ts";
import { SerialQueue } from "../../../src/shared/timing/serial-queue.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { drawGraph, pick, VISITORS } from "./graph.ts";
import { type Finding, judgeIncident, newProblems, type Verdict } from "./judge.ts";
import { Operator } from "./operator.ts";
import { type Change, NEXT_VERSION, type Scene } from "./scenario.ts";
import type { PlannedTrial } from "./schedule.ts";
import { Shop } from "./shop.ts";
import type { Site } from "./site.ts";

/** The normal traffic that Weir sees before the first check. */
const WARM_UP_MS = 10_000;

/** The time from a change to the check is drawn from these ranges, and is longer if the effect shows later. */
const FAULT_MS = { min: 30_000, max: 40_000 };
const CONTROL_MS = { min: 5_000, max: 25_000 };

const EFFECT_WITHIN_MS = 120_000;

/** The manual promises the findings about traffic within five seconds, and agents report once a second. */
const REPORTING_MS = 6_000;

/** If the run's own process stalls for this long, the machine has added a fault of its own. */
const STALL_MS = 1_000;

const PLANNED_CHANGE_SHARE = 0.35;

/** A start takes half of a trial's CPU time. Meshes start one at a time, so a busy machine runs fewer of them at once. */
const STARTS = new SerialQueue();

export interface TrialResult {
  readonly outcome: Verdict["outcome"] | "quiet" | "false alarm";
  /** The mesh, the change, its effect and the first finding. */
  readonly summary: string;
}

/** A deploy or maintenance that has begun before the fault. */
interface PlannedChange {
  readonly description: string;
  finish?(fault: Change): Promise<void>;
}

/** @throws Error if the mesh does not start, the change has no effect, or the machine stalls */
export async function runTrial(
  site: Site,
  main: string,
  plan: PlannedTrial,
  random: Random,
): Promise<TrialResult> {
  const { scenario } = plan;
  const isBusy = random() < 0.35 || scenario.needsBusyMesh === true;
  const graph = drawGraph(random, isBusy, scenario.targetInstances ?? 2);
  const { target, services, visitsPerSecond } = graph;
  const operator = new Operator(site, main);
  const shop = new Shop(site, operator, graph);
  const stalls = monitorEventLoopDelay({ resolution: 50 });
  try {
    await STARTS.run(async () => {
      await operator.startServer();
      await shop.start(scenario.apart && { service: target.name, ...scenario.apart });
    });
    const instances = shop.instancesOf(target);
    const [first, entry] = [instances[0], services[0]];
    if (first === undefined || entry === undefined) throw new Error("the graph is empty");
    const scene = { site, operator, shop, random, target, instances, first };
    await scenario.prepare?.(scene);
    stalls.enable();
    await shop.addLoad({ service: entry, method: "Browse", perSecond: visitsPerSecond });
    await warmUp(scene);
    const { outcome, summary } = await changeAndCheck(scene, plan);
    const stallMs = Math.round(stalls.max / 1e6);
    if (stallMs > STALL_MS)
      throw new Error(`the machine is overloaded: the run stalled for ${stallMs} ms`);
    const mesh = `${services.length} services, ${isBusy ? "busy" : "quiet"}, ${target.protocol}`;
    return { outcome, summary: `${summary} [${mesh}]` };
  } finally {
    stalls.disable();
    shop.close();
    await site.close();
  }
}

async function warmUp({ shop, instances }: Scene): Promise<void> {
  await delay(WARM_UP_MS);
  const hasServed = async (): Promise<boolean> => {
    await shop.collect();
    return instances.every(({ id }) => shop.records.some(({ instance }) => instance === id));
  };
  await waitUntil("every instance of the target has served a call", hasServed, {
    intervalMs: 1_000,
  });
  const failure = shop.records.find(({ result }) => result !== "ok");
  if (failure !== undefined)
    throw new Error(`a call failed before the change: ${JSON.stringify(failure)}`);
}

async function changeAndCheck(
  scene: Scene,
  { scenario, isControl }: PlannedTrial,
): Promise<TrialResult> {
  const { site, operator, shop, random } = scene;
  const before = await operator.check("before");
  const { min, max } = isControl ? CONTROL_MS : FAULT_MS;
  const holdMs = min + random() * (max - min);
  const isBusyDay = !isControl && random() < PLANNED_CHANGE_SHARE;
  const planned = isBusyDay
    ? await beginPlannedChange(scene, scenario.forbidsMaintenance)
    : undefined;
  await shop.collect();
  shop.records.length = 0;
  const change = await scenario.make(scene);
  const changedAtMs = performance.now();
  await Promise.all([delay(holdMs), waitForEffect(shop, change), planned?.finish?.(change)]);
  const after = await operator.check("after");
  await shop.collect();

  const seconds = ((performance.now() - changedAtMs) / 1_000).toFixed(0);
  const failed = shop.records.filter(({ result }) => result === "failed").length;
  const shown = shop.records.filter(change.effect.isShownBy).length;
  const story = `${change.description}${planned?.description ?? ""}; after ${seconds} s, ${shown} calls show it and ${failed} of ${shop.records.length} failed`;
  if (change.cause === undefined) {
    const [problem] = newProblems(before, after);
    return {
      outcome: problem ? "false alarm" : "quiet",
      summary: `${quote(problem ?? after[0])} <- ${story}`,
    };
  }
  const services = [VISITORS, ...shop.graph.services.map(({ name }) => name)];
  const verdict = judgeIncident(after[0], before, change.cause, {
    services,
    machines: site.machines,
  });
  const reason = verdict.outcome === "wrong" ? `(${verdict.reason}) ` : "";
  return { outcome: verdict.outcome, summary: `${reason}${quote(after[0])} <- ${story}` };
}

async function waitForEffect(shop: Shop, { description, effect }: Change): Promise<void> {
  const isShown = async (): Promise<boolean> => {
    await shop.collect();
    return shop.records.filter(effect.isShownBy).length >= effect.records;
  };
  const options = { timeoutMs: EFFECT_WITHIN_MS, intervalMs: 2_000 };
  await waitUntil(`${effect.records} calls show that ${description}`, isShown, options);
  await delay(REPORTING_MS);
}

/** Begins a harmless change elsewhere in the mesh, which the check must not blame. */
async function beginPlannedChange(
  scene: Scene,
  forbidsMaintenance = false,
): Promise<PlannedChange> {
  const { site, operator, shop, target, random } = scene;
  const { services, spareMachine } = shop.graph;
  if (random() < 0.5 && !forbidsMaintenance) {
    await operator.weir("maintenance", "start", site.machine(spareMachine).ip);
    return { description: `, while ${spareMachine} is in maintenance` };
  }
  const service = pick(
    random,
    services.slice(0, -1).filter((one) => one !== target),
  );
  const old = shop.instancesOf(service);
  const release = { version: NEXT_VERSION };
  for (const one of old.slice(0, 1)) await shop.launch(one, release, one);
  return {
    description: `, during a deploy of ${service.name}`,
    async finish({ deadMachine }) {
      for (const one of old.slice(1))
        if (one.machine !== deadMachine) await shop.launch(one, release, one);
    },
  };
}

function quote(finding: Finding | undefined): string {
  return finding ? `${finding.severity} "${finding.subject}: ${finding.what}"` : "no finding";
}
