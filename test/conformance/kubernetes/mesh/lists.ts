import { setTimeout as delay } from "node:timers/promises";
import type { TestKubernetesObject } from "../api.ts";
import type { KubernetesCluster } from "../cluster.ts";
import { NODE_IP } from "../network.ts";
import { APP_NAMESPACE, ORDERS_PODS } from "./workloads.ts";

const SAMPLE_MS = 50;

interface Endpoint {
  readonly state: string;
  readonly isPicked: boolean;
  readonly whyNot?: string;
  readonly metadata: Readonly<Record<string, string>>;
}

interface Slice extends TestKubernetesObject {
  readonly endpoints?: readonly { addresses: string[]; targetRef?: object }[] | null;
}

/** Checks the endpoint lists of an agent outside the cluster, and the EndpointSlices in Kubernetes. */
export class EndpointListChecker {
  /** The minimum and maximum number of pods that the `legacy` service may list. */
  legacy: readonly [number, number] = [2, 2];
  readonly wrong: string[] = [];
  samples = 0;
  readonly #agentAdmin: string;
  readonly #slices: ReadonlyMap<string, Slice>;
  readonly #stopped = new AbortController();

  constructor(cluster: KubernetesCluster, agentAdmin: string) {
    this.#agentAdmin = agentAdmin;
    const path = `/apis/discovery.k8s.io/v1/namespaces/${APP_NAMESPACE}/endpointslices`;
    this.#slices = cluster.api.follow<Slice>(path, () => undefined, this.#stopped.signal);
  }

  /** @returns the current problems in the endpoint lists */
  async problems(): Promise<string[]> {
    const orders = (await this.#endpoints("orders")).map(({ metadata, ...rest }) => ({
      ...rest,
      pod: metadata["kubernetes.pod"],
    }));
    const picked = orders.filter(({ isPicked }) => isPicked);
    const legacy = await this.legacyPods();
    const exported = [...this.#slices.values()]
      .flatMap(({ endpoints }) => endpoints ?? [])
      .flatMap(({ targetRef, addresses }) => (targetRef === undefined ? addresses : []));
    const why = orders.find(({ pod }) => pod === undefined)?.whyNot ?? "it is not listed";
    const rules = {
      [`orders lacks the machine: ${why}`]: picked.some(({ pod }) => pod === undefined),
      "orders lacks a pod": picked.filter(({ pod }) => pod !== undefined).length >= ORDERS_PODS,
      "orders has an instance twice": new Set(orders.map(({ pod }) => pod)).size === orders.length,
      [`legacy has ${legacy} pods`]: legacy >= this.legacy[0] && legacy <= this.legacy[1],
      [`Kubernetes lists [${exported}] outside`]: exported.join() === NODE_IP,
    };
    return Object.entries(rules).flatMap(([problem, isRight]) => (isRight ? [] : [problem]));
  }

  async legacyPods(): Promise<number> {
    return (await this.#endpoints("legacy")).filter(({ state }) => state === "healthy").length;
  }

  /** Checks the endpoint lists repeatedly until `stop` is called. */
  async watch(): Promise<void> {
    while (!this.#stopped.signal.aborted) {
      const problems = await this.problems().catch((error: unknown) => [String(error)]);
      if (problems.length > 0)
        this.wrong.push(`${new Date().toISOString()} ${problems.join("; ")}`);
      this.samples++;
      await delay(SAMPLE_MS);
    }
  }

  stop(): void {
    this.#stopped.abort();
  }

  async #endpoints(name: string): Promise<Endpoint[]> {
    const page = await fetch(
      `http://${this.#agentAdmin}/endpoints?service=${APP_NAMESPACE}/${name}`,
    );
    const { services } = (await page.json()) as { services: { endpoints: Endpoint[] }[] };
    return services[0]?.endpoints ?? [];
  }
}
