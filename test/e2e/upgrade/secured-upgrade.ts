import { setTimeout as delay } from "node:timers/promises";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WEIR_BUNDLE_PATH } from "../../support/programs/weir-process.ts";
import { LOADED_SERVICE, type RunOutcome, type RunScale } from "../harness/scale.ts";
import type { Stage } from "../harness/stage.ts";
import { SecuredFleet } from "./secured-fleet.ts";
import { SecuredLedger } from "./secured-ledger.ts";
import { startChurn } from "./upgrade-churn.ts";
import { startLoad } from "./upgrade-load.ts";
import { findStorageProblems, type UpgradedReplica, upgradeOrderOf } from "./upgrade-processes.ts";
import { type Release, readRelease } from "./upgrade-release.ts";

/** How long a confirmed change may take to arrive everywhere, on a busy machine. */
const SPREAD_LIMIT_MS = 20_000;

/** The interval at which processes are checked while a change spreads or a process is replaced. */
const POLL_EVERY_MS = 200;

/** An agent saves a change within 2 s. A successor that starts earlier uses the former rules until it has connected. */
const SAVED_WITHIN_MS = 3_000;

/** The timeout for a rollout step, which takes a minute and restarts when the leader exits. */
const STEP_LIMIT_MS = 180_000;

/**
 * Upgrades three replicas and four agents of a strict cluster one by one under load and churn during a rollout, and then
 * downgrades them. Each replaced replica receives resource and credential changes, so that each release reads the
 * other's data.
 */
export async function runSecuredUpgrade(
  stage: Stage,
  earlier: Release,
  scale: RunScale,
): Promise<RunOutcome> {
  const fleet = await SecuredFleet.start(stage, earlier);
  const { replicas, callers, servers } = fleet;
  const ledger = new SecuredLedger(fleet);
  await ledger.begin();
  await spread(ledger);
  stage.note("a strict cluster runs the earlier release, with a rollout");
  const finish = startLoad(scale, callers);
  const churn = scale.isSmall ? undefined : await startChurn(fleet, ledger);
  // Interleaves callers and servers, so that each release's callers are tested against the other release's servers.
  const agents = callers.flatMap((caller, at) => [caller, ...servers.slice(at, at + 1)]);
  const order = upgradeOrderOf(scale, replicas, agents);
  for (const [way, release] of [
    ["up", readRelease(WEIR_BUNDLE_PATH)],
    ["back", earlier],
  ] as const) {
    for (const one of order) {
      await watchingCallers(fleet, ledger, one.id, `while ${one.id} went ${way}`, one.run(release));
      await audit(ledger, `after ${one.id} went ${way}`, one.id);
      stage.note(`${one.id} went ${way}`);
      const replica = replicas.find((candidate) => candidate === one);
      if (replica === undefined) continue;
      await churn?.audit(`after ${one.id} went ${way}`);
      fleet.release = release;
      await ledger.change(replica, `${way}-${replica.id}`);
      if (replica === replicas[1]) await fleet.weir(["ca", "rotate", "--issuers"], [replica]);
      await spread(ledger);
      await delay(SAVED_WITHIN_MS);
    }
    if (!scale.isSmall) await nextStep(fleet, ledger, `after all went ${way}`);
  }
  await churn?.audit("at the end");
  await churn?.stop();
  await fleet.weir(["rollout", "promote", LOADED_SERVICE, "--deadline=60s"]);
  const bearer = await fleet.bearer();
  const problems = await Promise.all(replicas.map((one) => findStorageProblems(one, bearer)));
  return finish(ledger, problems.flat());
}

/** Checks that the current leader advances the rollout that the other release was running. */
async function nextStep(fleet: SecuredFleet, ledger: SecuredLedger, when: string): Promise<void> {
  const step = async () => (await ledger.rollout(fleet.replicas[0] as UpgradedReplica))?.step ?? 0;
  const former = await step();
  const hasAdvanced = () => delay(1_000).then(async () => (await step()) > former);
  await waitUntil("the rollout advances", hasAdvanced, { timeoutMs: STEP_LIMIT_MS }).catch(() =>
    ledger.lose("the progress of the rollout", when),
  );
  fleet.stage.note(`the rollout is at step ${(await step()) + 1}`);
}

/** Waits until every process has the latest changes. Changes that do not arrive are recorded as lost. */
async function spread(ledger: SecuredLedger): Promise<void> {
  const isEverywhere = async () =>
    (await ledger.missing()).every(([what]) => ledger.lost.has(what));
  await waitUntil("the changes have spread", isEverywhere, {
    timeoutMs: SPREAD_LIMIT_MS,
    intervalMs: POLL_EVERY_MS,
  }).catch(() => audit(ledger, "after a change"));
}

/** Records all missing state as lost at once, because a settled replica must already have all state. */
async function audit(ledger: SecuredLedger, when: string, replacedId?: string): Promise<void> {
  for (const [what, id] of await ledger.missing(replacedId))
    ledger.lose(what, `missing at ${id} ${when}`);
}

/** Polls the callers during `step`, so that even a brief lapse of a rule is recorded. */
async function watchingCallers(
  { callers }: SecuredFleet,
  ledger: SecuredLedger,
  replacedId: string,
  when: string,
  step: Promise<void>,
): Promise<void> {
  const ended = step.then(() => true);
  do {
    for (const caller of callers)
      for (const what of await ledger.atCaller(caller, caller.id === replacedId))
        ledger.lose(what, `missing at ${caller.id} ${when}`);
  } while (!(await Promise.race([ended, delay(POLL_EVERY_MS, false)])));
}
