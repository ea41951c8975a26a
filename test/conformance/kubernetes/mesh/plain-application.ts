import { waitUntil } from "../../../support/harness/wait-until.ts";
import type { KubernetesCluster } from "../cluster.ts";
import { type HelmInstallation, STEP_TIMEOUT_MS } from "./installation.ts";
import { APP_NAMESPACE, APP_PORT, greenStockPodManifest, storeManifests } from "./workloads.ts";

const CALLS = 100;

/** Matches a response in which both hops used mutual TLS with the pods' shared service account. */
const RIGHT = /^(stock-\S+)( spiffe:\/\/weir\/ns\/shop\/svc\/default){2} anonymous$/;

/** The application of `store.ts`, called from outside the mesh. */
export class PlainApplication {
  requests = 0;
  readonly failures: string[] = [];
  readonly #cluster: KubernetesCluster;
  #url = "";

  constructor(cluster: KubernetesCluster) {
    this.#cluster = cluster;
  }

  async deploy(): Promise<void> {
    await this.#cluster.apply(storeManifests());
    for (const name of ["front", "cart", "stock"])
      await this.#kubectl(
        "rollout",
        "status",
        `deployment/${name}`,
        `--timeout=${STEP_TIMEOUT_MS}ms`,
      );
    const ip = await this.#kubectl("get", "service/front", "-o=jsonpath={.spec.clusterIP}");
    this.#url = `http://${ip}:${APP_PORT}/`;
  }

  /** Waits until calls reach exactly `count` pods of `stock`, then checks one more batch of calls. @returns the pods */
  async callsReach(count: number): Promise<string[]> {
    await waitUntil(
      `${count} pods of stock`,
      async () => {
        const seen = new Set(await this.#round());
        if (seen.size !== count || ![...seen].every((one) => RIGHT.test(one)))
          throw new Error([...seen].join("; "));
        return true;
      },
      { timeoutMs: STEP_TIMEOUT_MS },
    );
    const responses = await this.#round();
    this.requests += responses.length;
    this.failures.push(...responses.filter((one) => !RIGHT.test(one)));
    return [...new Set(responses.flatMap((one) => RIGHT.exec(one)?.[1] ?? []))];
  }

  /** Checks that a pod gets no calls while its `exec` readiness probe fails. */
  async followsProbe(): Promise<void> {
    const [pod = ""] = await this.callsReach(2);
    const name = { namespace: APP_NAMESPACE, pod, container: "app" };
    await this.#cluster.exec(name, ["touch", "/tmp/unready"]);
    await this.#kubectl(
      "wait",
      "--for=condition=Ready=false",
      `pod/${pod}`,
      `--timeout=${STEP_TIMEOUT_MS}ms`,
    );
    if ((await this.callsReach(1)).includes(pod))
      this.failures.push(`${pod} is not ready, and gets calls`);
    await this.#cluster.exec(name, ["rm", "/tmp/unready"]);
    await this.callsReach(2);
  }

  /** Switches a Service to a pod outside the mesh and back (blue-green), and checks that an open gRPC channel follows. */
  async followsSelector(weir: HelmInstallation): Promise<void> {
    const select = (app: string) =>
      this.#kubectl(
        "patch",
        "service/stock",
        "-p",
        JSON.stringify({ spec: { selector: { app } } }),
      );
    await this.#cluster.apply([greenStockPodManifest()]);
    await this.#kubectl(
      "wait",
      "--for=condition=Ready",
      "pod/green",
      `--timeout=${STEP_TIMEOUT_MS}ms`,
    );
    await select("green");
    await waitUntil(
      "calls reach the green pod",
      async () => {
        const responses = await this.#round();
        this.requests += responses.length;
        this.failures.push(...responses.filter((one) => !/^(green|stock-\S+) /.test(one)));
        return responses.every((one) => one.startsWith("green "));
      },
      { timeoutMs: STEP_TIMEOUT_MS },
    );
    await select("stock");
    // A channel that reconnects before the pods are back in the mesh goes through Kubernetes, and stays with one pod.
    await waitUntil(
      "the pods of stock are selected again",
      async () =>
        !(await weir.weir("endpoints", `${APP_NAMESPACE}/stock`, "-o", "json")).includes(
          "unselected",
        ),
      { timeoutMs: STEP_TIMEOUT_MS },
    );
    await this.#kubectl("delete", "pod/green");
    await this.callsReach(2);
  }

  /** Deploys a version that is ready but fails half of its calls, and checks that no call fails after the rollback. */
  async rollsBack(weir: HelmInstallation): Promise<string> {
    const rollout = { label: "pod-template-hash", steps: [10, 100] };
    await weir.apply({
      kind: "Policy",
      namespace: APP_NAMESPACE,
      name: "stock",
      spec: { rollout },
    });
    const good = await this.callsReach(2);
    await this.#kubectl("set", "env", "deployment/stock", "BROKEN=1");
    const why = await waitUntil(
      "the bad version is rolled back",
      async () => {
        await this.#round();
        const json = await weir.weir("rollout", "status", `${APP_NAMESPACE}/stock`, "-o", "json");
        const { state, detail, waitsFor } = JSON.parse(json).rollout;
        if (state !== "rolled-back" || waitsFor.length > 0) throw new Error(`${state}: ${detail}`);
        return detail as string;
      },
      { timeoutMs: STEP_TIMEOUT_MS },
    );
    const responses = await this.#round();
    this.requests += responses.length;
    this.failures.push(...responses.filter((one) => !good.includes(RIGHT.exec(one)?.[1] ?? "")));
    await this.#kubectl("rollout", "undo", "deployment/stock");
    return why;
  }

  async #round(): Promise<string[]> {
    const call = (): Promise<string> =>
      fetch(this.#url, { signal: AbortSignal.timeout(10_000) }).then((one) => one.text(), String);
    const responses: string[] = [];
    while (responses.length < CALLS)
      responses.push(...(await Promise.all(Array.from({ length: 20 }, call))));
    return responses;
  }

  #kubectl(...args: string[]): Promise<string> {
    return this.#cluster.kubectl([...args, "-n", APP_NAMESPACE]);
  }
}
