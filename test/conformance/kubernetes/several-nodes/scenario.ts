/**
 * `npm run e2e -- kubernetes-nodes`: the same workloads run with and without agents on three real nodes, under constant
 * calls, through upgrades, drains and faults.
 */
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as delay } from "node:timers/promises";
import type { RunOutcome } from "../../../e2e/harness/scale.ts";
import { Stage } from "../../../e2e/harness/stage.ts";
import { buildEarlierRelease, unpack } from "../../../e2e/upgrade/upgrade-release.ts";
import { fetchGatewayApiCrds, installCrds } from "../gateway-api/installation.ts";
import { runInNamespaces } from "../inside.ts";
import { NodeGroup } from "../node/node-group.ts";
import { fetchContainerRuntime } from "../programs.ts";
import { judge, type OperationFacts, type Verdict } from "./judge.ts";
import { DOMAIN, WARM_UP_MS, ZONES } from "./manifests.ts";
import { hasAgentLogged, keepPodLogs, recordCalls } from "./node-records.ts";
import { OPERATIONS, type Operation, type Surroundings } from "./operations.ts";
import { PodHistory } from "./pod-history.ts";
import { describeVerdict, summarise } from "./report.ts";
import { CHART_PATH, CURRENT_RELEASE, Site } from "./site.ts";
import type { WaysOutcome } from "./ways-in.ts";

/** The commit from which the chart is upgraded. */
const EARLIER_COMMIT = "719327a3f";

/** How long the calls continue in a settled cluster before the next operation. */
const QUIET_MS = 8_000;

/** An operation's calls begin this long before it, so that they include those that are under way. */
const LEAD_MS = 1_000;

/** The time after which every call that began has been recorded. */
const RECORDED_MS = WARM_UP_MS + 2_000;

/** The operations during which a Service has pods with and without agents. */
const CHANGING_AGENTS = ["label-removal", "adoption", "uninstall"];

interface Options {
  readonly names: readonly string[];
  readonly crds: string;
  /** The built package of the earlier commit, if an operation needs it. */
  readonly earlierPackage: string | undefined;
}

/** @param only parts of the names of the operations to perform, separated by commas */
export async function runKubernetesNodes(
  only: string | undefined,
  say: (line: string) => void,
): Promise<RunOutcome> {
  const parts = only?.split(",") ?? [""];
  const unknown = parts.find((part) => !OPERATIONS.some(({ name }) => name.includes(part)));
  if (unknown !== undefined)
    throw new Error(
      `no operation matches "${unknown}". Choose from: ${OPERATIONS.map(({ name }) => name).join(", ")}`,
    );
  const chosen = OPERATIONS.filter(({ name }) => parts.some((part) => name.includes(part)));
  await fetchContainerRuntime();
  const earlier = chosen.some(({ hasEarlierAgents }) => hasEarlierAgents)
    ? buildEarlierRelease({ directory: tmpdir(), note: say }, EARLIER_COMMIT, undefined)
    : undefined;
  const options: Options = {
    names: chosen.map(({ name }) => name),
    crds: await fetchGatewayApiCrds(),
    earlierPackage: earlier && join(earlier.main, "../../../.."),
  };
  return runInNamespaces<RunOutcome>(import.meta.url, "scenario", options, say);
}

/** The entry point that `runInNamespaces` calls. @public */
export function scenario(
  { names, crds, earlierPackage }: Options,
  say: (line: string) => void,
): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const group = await NodeGroup.start(stage, { domain: DOMAIN, zones: ZONES, earlierPackage });
    const readCalls = recordCalls(group);
    keepPodLogs(stage, group);
    const history = new PodHistory(stage, group.cluster.api);
    const site = new Site(group.cluster, history);
    await installCrds(group.cluster, { crds });
    if (earlierPackage !== undefined) unpack(EARLIER_COMMIT, stage.directory, [CHART_PATH]);
    const earlier = { chart: join(stage.directory, CHART_PATH), image: "weir:earlier" };
    await site.install(earlierPackage === undefined ? CURRENT_RELEASE : earlier);
    await delay(QUIET_MS);
    stage.note(`the chart and the workloads run; the logs are in ${stage.directory}`);

    const verdicts: Promise<Verdict>[] = [];
    const problems: string[] = [];
    const waysIn: WaysOutcome[] = [];
    for (const operation of OPERATIONS.filter(({ name }) => names.includes(name))) {
      const facts = await perform(operation, { group, site, history, waysIn }, problems);
      // The next operation begins at once, so that every call belongs to an operation.
      const judged = delay(RECORDED_MS).then(() => {
        const changesAgents = CHANGING_AGENTS.includes(facts.name);
        const isAffinityReported =
          changesAgents &&
          hasAgentLogged(stage, "sticky", "also has pods without an agent", facts.startMs);
        const verdict = judge(
          { ...facts, changesAgents, isAffinityReported },
          readCalls(),
          history.spans,
        );
        stage.note(describeVerdict(verdict));
        return verdict;
      });
      verdicts.push(judged);
      if (problems.length > 0) break;
    }
    return summarise(group.nodes.length, await Promise.all(verdicts), waysIn, problems);
  });
}

/** @param problems receives the reason if the operation does not finish. Its calls are judged even then. */
async function perform(
  operation: Operation,
  surroundings: Surroundings,
  problems: string[],
): Promise<OperationFacts> {
  const { site } = surroundings;
  const hasAgents = operation.startsPlain !== true;
  if (CHANGING_AGENTS.includes(operation.name)) await site.permitPlainCallers();
  // The state differs only if the operation before this one was not chosen.
  if (site.hasAgents !== hasAgents) {
    await (hasAgents ? site.restart(true) : site.removeAgents());
    await site.settle();
    await delay(QUIET_MS);
  }
  const startMs = Date.now();
  await delay(LEAD_MS);
  let fault: OperationFacts["fault"];
  try {
    fault = (await operation.perform(surroundings)) ?? undefined;
    await site.settle();
  } catch (error) {
    problems.push(`${operation.name} did not finish: ${String(error)}`);
  }
  const settledMs = Date.now();
  await delay(QUIET_MS);
  return { ...operation, fault, startMs, settledMs, endMs: Date.now() };
}
