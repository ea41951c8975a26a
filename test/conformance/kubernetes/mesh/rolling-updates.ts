/** `npm run e2e -- kubernetes-rollouts`: the real Deployment controller updates a service that has automatic rollouts. */
import { setTimeout as delay } from "node:timers/promises";
import type { RolloutStatus } from "../../../../src/gen/weir/v1/route.ts";
import { startPeriodicTask } from "../../../e2e/harness/periodic-task.ts";
import { buildRunOutcome, type RunOutcome } from "../../../e2e/harness/scale.ts";
import { Stage } from "../../../e2e/harness/stage.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import { KubernetesCluster } from "../cluster.ts";
import { runInNamespaces } from "../inside.ts";
import { fetchContainerRuntime } from "../programs.ts";
import { HelmInstallation, STEP_TIMEOUT_MS } from "./installation.ts";
import { APP_NAMESPACE, APP_PORT, restrictedNamespace, storeManifests } from "./workloads.ts";

/** The latency tolerance is wide, because the whole cluster shares one machine. */
const ROLLOUT = { label: "pod-template-hash", steps: [50, 100], stepTime: "10s", latencyRatio: 20 };

/** A rolling update that nothing holds back replaces further pods within this time. */
const WATCH_MS = 15_000;

const PATIENCE = { timeoutMs: STEP_TIMEOUT_MS };

interface Pod {
  readonly metadata: { readonly deletionTimestamp?: string };
}

export async function runRollingUpdates(say: (line: string) => void): Promise<RunOutcome> {
  await fetchContainerRuntime();
  return runInNamespaces<RunOutcome>(import.meta.url, "scenario", {}, say);
}

/** The entry point that `runInNamespaces` calls. @public */
export function scenario(_options: unknown, say: (line: string) => void): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const cluster = await KubernetesCluster.start(stage, { hasRealNode: true });
    const weir = new HelmInstallation(stage, cluster);
    await weir.install();
    const stock = new UpdatedDeployment(stage, cluster, weir);
    await stock.deploy();
    await stock.scale(4);
    // The default `maxUnavailable` of 25 % lets Kubernetes remove one of the four pods at once.
    await stock.rejects("a bad release of four pods", 3);
    await stock.undo("the undo of the bad release");
    await stock.promotes("a good release of four pods", 3);
    await stock.scale(1);
    await stock.rejects("a bad release of one pod", 1);
    await stock.promotes("its repair", 1);
    await stock.promotes("a good release of one pod", 1);
    await stock.undo("the undo of a promoted release");
    await stock.recreates();
    return buildRunOutcome("kubernetes-rollouts", { updates: stock.updates }, []);
  });
}

/** The Deployment `stock` with the default strategy, under constant calls. Each method throws if its outcome is wrong. */
class UpdatedDeployment {
  updates = 0;
  readonly #stage: Stage;
  readonly #cluster: KubernetesCluster;
  readonly #weir: HelmInstallation;
  #url = "";
  #failed = 0;
  /** The `to` of the rollout before the latest update. */
  #formerRelease = "";

  constructor(stage: Stage, cluster: KubernetesCluster, weir: HelmInstallation) {
    this.#stage = stage;
    this.#cluster = cluster;
    this.#weir = weir;
  }

  async deploy(): Promise<void> {
    const spec = { rollout: ROLLOUT };
    await this.#weir.apply({ kind: "Policy", namespace: APP_NAMESPACE, name: "stock", spec });
    await this.#cluster.apply([restrictedNamespace(APP_NAMESPACE), ...storeManifests()]);
    for (const name of ["front", "cart", "stock"]) await this.#completed(name);
    const ip = await this.#kubectl("get", "service/front", "-o=jsonpath={.spec.clusterIP}");
    this.#url = `http://${ip}:${APP_PORT}/`;
    await waitUntil(
      "an adoption",
      async () => (await this.#status()).state === "adopted",
      PATIENCE,
    );
    this.#stage.onClose(startPeriodicTask(200, async () => void (await this.#call(5))));
    this.#note("the first deploy is complete");
  }

  async scale(replicas: number): Promise<void> {
    await this.#kubectl("scale", "deployment/stock", `--replicas=${replicas}`);
    await this.#completed();
    this.#stage.note(`stock has ${replicas} ready pods`);
  }

  async rejects(what: string, leastOld: number): Promise<void> {
    const old = await this.#update("BROKEN=1");
    await this.#keepsOldPods(what, old, leastOld, ({ isOver }) => isOver);
    await delay(WATCH_MS);
    const [{ state }, left] = [await this.#status(), await this.#countPods(old)];
    const failed = await this.#call(50);
    if (state !== "rolled-back" || left < leastOld || failed > 0)
      throw new Error(`${what} is ${state}, ${left} old pods are left, and ${failed} calls failed`);
    this.#note(`${what} was rolled back, and ${left} old pods serve`);
  }

  async promotes(what: string, leastOld: number): Promise<void> {
    const failedBefore = this.#failed;
    const old = await this.#update("BROKEN-");
    await this.#keepsOldPods(what, old, leastOld, ({ step }) => step === ROLLOUT.steps.length - 1);
    await this.#completed();
    await waitUntil(`the end of ${what}`, async () => (await this.#status()).isOver, PATIENCE);
    const [{ state }, failed] = [await this.#status(), this.#failed - failedBefore];
    if (state !== "promoted" || failed > 0)
      throw new Error(`${what} is ${state}, and ${failed} calls failed`);
    this.#note(`${what} was promoted, and no call failed`);
  }

  async undo(what: string): Promise<void> {
    await this.#kubectl("rollout", "undo", "deployment/stock");
    await this.#completed();
    this.#note(`${what} is complete`);
  }

  async recreates(): Promise<void> {
    const strategy = { type: "Recreate", rollingUpdate: null };
    await this.#kubectl("patch", "deployment/stock", "-p", JSON.stringify({ spec: { strategy } }));
    await this.#update("BROKEN-");
    await this.#completed();
    this.#note("an update with the strategy Recreate is complete");
  }

  /** @returns the label of the version that has the traffic */
  async #update(setting: string): Promise<string> {
    const response = await waitUntil("a response", async () => {
      const text = await (await fetch(this.#url)).text();
      return /^stock-(\w+)-/.exec(text)?.[1] ?? false;
    });
    this.#formerRelease = (await this.#status()).to;
    await this.#kubectl("set", "env", "deployment/stock", setting, `BUILD=${this.updates}`);
    return response as string;
  }

  async #keepsOldPods(
    what: string,
    old: string,
    least: number,
    isDone: (status: RolloutStatus) => boolean,
  ): Promise<void> {
    for (const endMs = Date.now() + STEP_TIMEOUT_MS; Date.now() < endMs; await delay(1_000)) {
      // The pods are counted first, so that the status is never older than the count.
      const [left, status] = [await this.#countPods(old), await this.#status()];
      if (status.to !== this.#formerRelease && isDone(status)) return;
      if (left < least)
        throw new Error(`during ${what}, ${left} old pods are left in the state ${status.state}`);
    }
    throw new Error(`${what} has no verdict: ${(await this.#status()).detail}`);
  }

  async #countPods(hash: string): Promise<number> {
    const path = `/api/v1/namespaces/${APP_NAMESPACE}/pods?labelSelector=${ROLLOUT.label}=${hash}`;
    const { items } = (await this.#cluster.api.call("GET", path)) as { items: Pod[] };
    return items.filter(({ metadata }) => metadata.deletionTimestamp === undefined).length;
  }

  async #status(): Promise<RolloutStatus> {
    const json = await this.#weir.weir("rollout", "status", `${APP_NAMESPACE}/stock`, "-o", "json");
    return JSON.parse(json).rollout;
  }

  /** @returns the number of failed calls */
  async #call(count: number): Promise<number> {
    const one = (): Promise<boolean> =>
      fetch(this.#url, { signal: AbortSignal.timeout(20_000) }).then(
        async (response) => (await response.text()).startsWith("stock-"),
        () => false,
      );
    const results = await Promise.all(Array.from({ length: count }, one));
    const failed = results.filter((isGood) => !isGood).length;
    this.#failed += failed;
    return failed;
  }

  #completed(name = "stock"): Promise<string> {
    return this.#kubectl(
      "rollout",
      "status",
      `deployment/${name}`,
      `--timeout=${STEP_TIMEOUT_MS}ms`,
    );
  }

  #note(text: string): void {
    this.updates += 1;
    this.#stage.note(text);
  }

  #kubectl(...args: string[]): Promise<string> {
    return this.#cluster.kubectl([...args, "-n", APP_NAMESPACE]);
  }
}
