/** `npm run e2e -- kubernetes-rollouts`: the real workload controllers update a service that has automatic rollouts. */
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
const ROLLOUT = { steps: [50, 100], stepTime: "10s", latencyRatio: 20 };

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
    const stock = new UpdatedWorkload(stage, cluster, weir);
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

    await stock.replaceWith("StatefulSet", { replicas: 3, serviceName: "stock" });
    await stock.rejects("a bad release of a StatefulSet", 2);
    await stock.undo("the undo of the StatefulSet's release", "stock-2");
    await stock.promotes("a good release of a StatefulSet", 2);
    await stock.scale(1);
    await stock.completes("an update of a StatefulSet's only pod");

    // The cluster has one node, so only a surge leaves an old pod beside the new one.
    const rollingUpdate = { maxSurge: 1, maxUnavailable: 0 };
    await stock.replaceWith("DaemonSet", { updateStrategy: { rollingUpdate } });
    await stock.rejects("a bad release of a DaemonSet", 1);
    await stock.undo("the undo of the DaemonSet's release");
    await stock.promotes("a good release of a DaemonSet", 1);
    return buildRunOutcome("kubernetes-rollouts", { updates: stock.updates }, []);
  });
}

/** The workload `stock`, at first a Deployment with the default strategy, under constant calls. Each method throws if its outcome is wrong. */
class UpdatedWorkload {
  updates = 0;
  readonly #stage: Stage;
  readonly #cluster: KubernetesCluster;
  readonly #weir: HelmInstallation;
  #workload = "deployment/stock";
  #label = "pod-template-hash";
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
    await this.#applyPolicy();
    await this.#cluster.apply([restrictedNamespace(APP_NAMESPACE), ...storeManifests()]);
    for (const name of ["front", "cart", "stock"]) await this.#completed(`deployment/${name}`);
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

  async replaceWith(kind: string, fields: object): Promise<void> {
    const { selector, template } = JSON.parse(
      await this.#kubectl("get", this.#workload, "-o=json"),
    ).spec;
    await this.#kubectl("delete", this.#workload, "--cascade=foreground");
    [this.#workload, this.#label] = [`${kind.toLowerCase()}/stock`, "controller-revision-hash"];
    await this.#applyPolicy();
    const metadata = { name: "stock", namespace: APP_NAMESPACE };
    await this.#cluster.apply([
      { apiVersion: "apps/v1", kind, metadata, spec: { selector, template, ...fields } },
    ]);
    await this.#completed();
    await waitUntil("an idle rollout", async () => (await this.#status()).isOver, PATIENCE);
    this.#note(`the first deploy of a ${kind} is complete`);
  }

  async scale(replicas: number): Promise<void> {
    await this.#kubectl("scale", this.#workload, `--replicas=${replicas}`);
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

  /** @param heldPod a pod that Kubernetes does not replace while it is unready */
  async undo(what: string, heldPod?: string): Promise<void> {
    await this.#kubectl("rollout", "undo", this.#workload);
    if (heldPod !== undefined) await this.#kubectl("delete", `pod/${heldPod}`);
    await this.#completed();
    this.#note(`${what} is complete`);
  }

  async recreates(): Promise<void> {
    const strategy = { type: "Recreate", rollingUpdate: null };
    await this.#kubectl("patch", this.#workload, "-p", JSON.stringify({ spec: { strategy } }));
    await this.completes("an update with the strategy Recreate");
  }

  async completes(what: string): Promise<void> {
    await this.#update("BROKEN-");
    await this.#completed();
    this.#note(`${what} is complete`);
  }

  async #applyPolicy(): Promise<void> {
    const spec = { rollout: { ...ROLLOUT, label: this.#label } };
    await this.#weir.apply({ kind: "Policy", namespace: APP_NAMESPACE, name: "stock", spec });
  }

  /** @returns the label of the version that has the traffic */
  async #update(setting: string): Promise<string> {
    const response = await waitUntil("a response", async () => {
      const text = await (await fetch(this.#url)).text();
      const pod = /^stock-[\w-]+/.exec(text)?.[0];
      const label = `-o=jsonpath={.metadata.labels.${this.#label}}`;
      return (
        (pod !== undefined &&
          (await this.#kubectl("get", `pod/${pod}`, label, "--ignore-not-found"))) ||
        false
      );
    });
    this.#formerRelease = (await this.#status()).to;
    await this.#kubectl("set", "env", this.#workload, setting, `BUILD=${this.updates}`);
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
    const path = `/api/v1/namespaces/${APP_NAMESPACE}/pods?labelSelector=${this.#label}=${hash}`;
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

  #completed(workload = this.#workload): Promise<string> {
    return this.#kubectl("rollout", "status", workload, `--timeout=${STEP_TIMEOUT_MS}ms`);
  }

  #note(text: string): void {
    this.updates += 1;
    this.#stage.note(text);
  }

  #kubectl(...args: string[]): Promise<string> {
    return this.#cluster.kubectl([...args, "-n", APP_NAMESPACE]);
  }
}
