import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { MAIN } from "../../support/programs/weir-process.ts";
import { type Run, type Scale, SERVICE } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import { SecuredFleet } from "./secured-fleet.ts";
import { SecuredLedger } from "./secured-ledger.ts";
import { startLoad } from "./upgrade-load.ts";
import { inOrder, storageShortfalls, type UpgradedReplica } from "./upgrade-processes.ts";
import { type Release, releaseAt } from "./upgrade-release.ts";

/** How long a confirmed change may take to arrive everywhere, on a busy machine. */
const SPREAD_LIMIT_MS = 20_000;

/** Between two looks at the callers while a process is replaced. */
const POLL_EVERY_MS = 200;

/** A step of the rollout takes a minute, and starts anew when its leader ends. */
const STEP_LIMIT_MS = 180_000;

/**
 * Three replicas and four agents of a strict cluster are replaced one by one under load, and back again, while a rollout runs.
 * Each replica that was replaced gets changes of resources and of trust, so that each release reads what the other stored.
 */
export async function securedUpgrade(stage: Stage, earlier: Release, scale: Scale): Promise<Run> {
  const fleet = await SecuredFleet.start(stage, earlier);
  const { replicas, callers, servers } = fleet;
  const ledger = new SecuredLedger(fleet);
  await ledger.begin();
  await spread(ledger);
  stage.note("a strict cluster runs the earlier release, with a rollout");
  const finish = startLoad(stage, scale, callers);
  // Each release's callers meet the other's servers.
  const agents = callers.flatMap((caller, at) => [caller, ...servers.slice(at, at + 1)]);
  const order = inOrder(scale, replicas, agents);
  for (const [way, release] of [
    ["up", releaseAt(MAIN)],
    ["back", earlier],
  ] as const) {
    for (const one of order) {
      await watchingCallers(fleet, ledger, `while ${one.id} went ${way}`, one.run(release));
      await audit(ledger, `after ${one.id} went ${way}`);
      stage.note(`${one.id} went ${way}`);
      const replica = replicas.find((candidate) => candidate === one);
      if (replica === undefined) continue;
      fleet.release = release;
      await ledger.change(replica, `${way}-${replica.id}`);
      if (replica === replicas[1]) await fleet.weir(["ca", "rotate", "--issuers"], [replica]);
      await spread(ledger);
    }
    if (!scale.isSmall) await nextStep(fleet, ledger, `after all went ${way}`);
  }
  await fleet.weir(["rollout", "promote", SERVICE, "--deadline=60s"]);
  const bearer = await fleet.bearer();
  const problems = await Promise.all(replicas.map((one) => storageShortfalls(one, bearer)));
  return finish(ledger, problems.flat());
}

/** The release that leads now goes on with the rollout that the other one left. */
async function nextStep(fleet: SecuredFleet, ledger: SecuredLedger, when: string): Promise<void> {
  const step = async () => (await ledger.rollout(fleet.replicas[0] as UpgradedReplica))?.step ?? 0;
  const former = await step();
  const hasAdvanced = () => delay(1_000).then(async () => (await step()) > former);
  await waitUntil("the rollout advances", hasAdvanced, { timeoutMs: STEP_LIMIT_MS }).catch(() =>
    ledger.lose("the progress of the rollout", when),
  );
  fleet.stage.note(`the rollout is at step ${(await step()) + 1}`);
}

/** Waits until every process knows the latest changes. What does not arrive is lost. */
async function spread(ledger: SecuredLedger): Promise<void> {
  const isEverywhere = async () =>
    (await ledger.missing()).every(([what]) => ledger.lost.has(what));
  await waitUntil("the changes have spread", isEverywhere, { timeoutMs: SPREAD_LIMIT_MS }).catch(
    () => audit(ledger, "after a change"),
  );
}

/** No waiting: a replica that says that it has settled must know everything. */
async function audit(ledger: SecuredLedger, when: string): Promise<void> {
  for (const [what, id] of await ledger.missing()) ledger.lose(what, `missing at ${id} ${when}`);
}

/** Also counts a rule that lapses for a moment only. */
async function watchingCallers(
  { callers }: SecuredFleet,
  ledger: SecuredLedger,
  when: string,
  step: Promise<void>,
): Promise<void> {
  const ended = step.then(() => true);
  do {
    for (const caller of callers)
      for (const what of await ledger.atCaller(caller))
        ledger.lose(what, `missing at ${caller.id} ${when}`);
  } while (!(await Promise.race([ended, delay(POLL_EVERY_MS, false)])));
}
