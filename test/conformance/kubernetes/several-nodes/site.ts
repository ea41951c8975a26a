import { join } from "node:path";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import type { KubernetesCluster } from "../cluster.ts";
import { restrictedNamespace } from "../mesh/workloads.ts";
import {
  gatewayManifests,
  namespaceManifest,
  SIDES,
  type Side,
  serviceManifests,
  WORKLOADS,
  workloadManifest,
} from "./manifests.ts";
import type { PodHistory, PodState } from "./pod-history.ts";

/** A generous timeout for each step. */
export const STEP_TIMEOUT_MS = 300_000;

export const CHART_PATH = "packaging/helm/weir";

export interface WeirRelease {
  readonly chart: string;
  readonly image: string;
}

export const CURRENT_RELEASE: WeirRelease = {
  chart: join(import.meta.dirname, "../../../..", CHART_PATH),
  image: "weir:test",
};

interface Controller {
  readonly metadata: {
    readonly name: string;
    readonly namespace: string;
    readonly generation: number;
  };
  readonly spec: { readonly replicas: number };
  readonly status: Readonly<Record<string, number | undefined>>;
}

/** Weir's chart and the workloads of both sides, changed with the commands that an operator uses. */
export class Site {
  hasAgents = true;
  readonly #cluster: KubernetesCluster;
  readonly #history: PodHistory;
  #image = "";
  #revision = 1;

  constructor(cluster: KubernetesCluster, history: PodHistory) {
    this.#cluster = cluster;
    this.#history = history;
  }

  async install({ chart, image }: WeirRelease): Promise<void> {
    await this.#cluster.apply([restrictedNamespace("weir"), ...SIDES.map(namespaceManifest)]);
    await this.#helm(
      "install",
      chart,
      `--set=image=${image},webhook.enabled=true,gatewayApi.enabled=true`,
    );
    this.#image = image;
    await this.#cluster.apply([...SIDES.flatMap(serviceManifests), ...gatewayManifests()]);
    await this.#applyWorkloads();
    await this.settle();
  }

  /** Upgrades the chart. Running pods keep their agents. */
  async upgrade({ chart, image }: WeirRelease): Promise<void> {
    await this.#helm("upgrade", chart, "--reuse-values", `--set=image=${image}`);
    // A controller of the former release could still inject its own agent.
    const isReplaced = ({ labels, images }: PodState) =>
      labels["app"] !== undefined || !images.includes(this.#image);
    await this.#until("Weir's own pods are replaced", () =>
      this.#history.pods.filter((pod) => !isReplaced(pod)).map(({ name }) => `${name} is left`),
    );
    this.#image = image;
  }

  /** Applies one of Weir's resources as the operator, and waits until it is in force. */
  async applyResource(resource: object): Promise<void> {
    await this.#weir(["apply", "--file=-", "--wait"], JSON.stringify(resource));
  }

  /** Admits plain callers, as the manual says to do while only some pods have agents. */
  async permitPlainCallers(): Promise<void> {
    await this.#weir(["security", "permissive"]);
  }

  /** Starts to replace the injected pods with plain ones. The Gateway goes first, as the manual says. */
  async removeAgents(): Promise<void> {
    const objects = ["gateway/edge", "httproute/edge"];
    await this.#cluster.kubectl([
      "delete",
      ...objects,
      "--namespace=injected",
      "--ignore-not-found",
    ]);
    await this.restart(false);
  }

  async uninstall(): Promise<void> {
    await this.#helm("uninstall");
    await this.#until("Weir's pods are gone", () =>
      this.#history.pods
        .filter(({ images }) => images.includes(this.#image))
        .map(({ name }) => `${name} is left`),
    );
  }

  /** Starts a rolling update of every workload on both sides. @param hasAgents whether the injected side gets the label */
  async restart(hasAgents = this.hasAgents): Promise<void> {
    this.hasAgents = hasAgents;
    this.#revision += 1;
    await this.#applyWorkloads();
  }

  /** Waits until every pod is ready in its wanted form, Weir's own included, and no other pod is left. */
  settle(): Promise<void> {
    return this.#until("the cluster has settled", async () => {
      const ending = this.#history.pods.filter(({ phase }) => phase === "terminating");
      const problems = [
        ...ending.map(({ name }) => `${name} is terminating`),
        ...SIDES.flatMap((side) => this.#unfinishedWorkloads(side)),
      ];
      return problems.length > 0 ? problems : this.#unfinishedWeir();
    });
  }

  /** Waits until both sides have all pods of their movable workload ready on other nodes. */
  waitForMove(node: string): Promise<void> {
    return this.#until(`the pods have left ${node}`, () =>
      SIDES.filter((side) => {
        const moved = this.#podsOf(side, "ordinary").filter(
          (pod) => pod.phase === "ready" && pod.node !== node,
        );
        return moved.length !== WORKLOADS["ordinary"]?.nodes.length;
      }),
    );
  }

  /** Describes which workloads run on which nodes. */
  placement(side: Side): string {
    const pods = Object.keys(WORKLOADS).flatMap((app) =>
      this.#podsOf(side, app).map(({ node }) => `${app}@${node}`),
    );
    return pods.sort().join(" ");
  }

  #podsOf(side: Side, app: string): PodState[] {
    return this.#history.pods.filter(
      ({ namespace, labels }) => namespace === side && labels["app"] === app,
    );
  }

  #unfinishedWorkloads(side: Side): string[] {
    const hasAgents = side === "injected" && this.hasAgents;
    return Object.entries(WORKLOADS).flatMap(([app, { nodes, isNeverReady }]) => {
      const pods = this.#podsOf(side, app);
      const isWanted = ({ phase, labels, images }: PodState) =>
        phase === (isNeverReady ? "started" : "ready") &&
        labels["revision"] === String(this.#revision) &&
        images.includes(this.#image) === hasAgents;
      if (pods.length === nodes.length && pods.every(isWanted)) return [];
      return `${side}/${app} has ${pods.map(({ name, phase }) => `${name} (${phase})`).join(", ") || "no pod"}`;
    });
  }

  async #unfinishedWeir(): Promise<string[]> {
    const lists = ["deployments", "statefulsets"].map((kind) =>
      this.#cluster.api.call<{ items: Controller[] }>("GET", `/apis/apps/v1/${kind}`),
    );
    const isFinished = ({ metadata, spec, status }: Controller) =>
      status["observedGeneration"] === metadata.generation &&
      ["replicas", "updatedReplicas", "readyReplicas"].every(
        (count) => status[count] === spec.replicas,
      );
    return (await Promise.all(lists))
      .flatMap(({ items }) => items)
      .filter((one) => !(one.metadata.name in WORKLOADS || isFinished(one)))
      .map(({ metadata }) => `${metadata.name} is not ready`);
  }

  async #applyWorkloads(): Promise<void> {
    const manifests = Object.entries(WORKLOADS).flatMap(([app, workload]) =>
      SIDES.map((side) => {
        const hasAgents = side === "injected" && this.hasAgents;
        return workloadManifest(side, app, workload, { number: this.#revision, hasAgents });
      }),
    );
    await this.#cluster.apply(manifests);
  }

  async #until(what: string, problems: () => string[] | Promise<string[]>): Promise<void> {
    let last: string[] = [];
    const isDone = async (): Promise<boolean> => {
      last = await problems();
      return last.length === 0;
    };
    await waitUntil(what, isDone, { timeoutMs: STEP_TIMEOUT_MS, intervalMs: 500 }).catch(
      (cause: Error) => {
        throw new Error(`${cause.message}: ${last.join("; ")}`, { cause });
      },
    );
  }

  /** Runs a command in the first replica's pod. A new pod needs a new operator identity. */
  async #weir(args: readonly string[], input = ""): Promise<void> {
    const exec = ["exec", "--stdin", "--namespace=weir", "weir-server-0", "--", "weir"];
    const identity = "--identity=/var/run/weir";
    await this.#cluster.kubectl([
      ...exec,
      "init",
      "--state-dir=/var/lib/weir",
      "--replace",
      identity,
    ]);
    await this.#cluster.kubectl([...exec, ...args, identity], input);
  }

  #helm(verb: string, ...args: string[]): Promise<string> {
    const flags = ["--namespace=weir", "--wait", `--timeout=${STEP_TIMEOUT_MS}ms`];
    return this.#cluster.helm([verb, "weir", ...args, ...flags]);
  }
}
