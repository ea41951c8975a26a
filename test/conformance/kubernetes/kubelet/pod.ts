import { createPodNetwork, NODE_IP, type PodNetwork } from "../network.ts";
import { ContainerRunner } from "./container.ts";
import type { PodObject } from "./objects.ts";
import { PodEnvironment } from "./pod-inputs.ts";
import { type FakeNodeState, logToStderr, retryApiWrite, sleepUnlessAborted } from "./shared.ts";

/** The polling interval for missing volume sources. `REFRESH_MS` is the interval for token renewal checks. */
const WAIT_MS = 500;
const REFRESH_MS = 30_000;

/** Runs one pod, from creating its volumes to deleting it from the API. */
export class PodRunner {
  readonly namespace: string;
  readonly #node: FakeNodeState;
  readonly #object: PodObject;
  readonly #network: PodNetwork;
  readonly #inputs: PodEnvironment;
  readonly #inits: readonly ContainerRunner[];
  readonly #sidecars: readonly ContainerRunner[];
  readonly #mains: readonly ContainerRunner[];
  readonly #terminating = new AbortController();
  readonly #killed = new AbortController();
  readonly #startTime = new Date();
  readonly #conditions = new Map<string, { status: string; lastTransitionTime: Date }>();
  readonly #ended: Promise<void>;
  #phase = "Pending";
  #reports: Promise<void> = Promise.resolve();
  #reported = "";

  /** @param number determines the pod's IP address */
  constructor(node: FakeNodeState, pod: PodObject, number: number) {
    this.namespace = pod.metadata.namespace;
    this.#node = node;
    this.#object = pod;
    const network = createPodNetwork(number);
    const inputs = new PodEnvironment(node, pod, network.ip);
    this.#network = network;
    this.#inputs = inputs;
    const onChange = (): void => this.#report();
    const deps = { node, pod, network, inputs, killed: this.#killed.signal, onChange };
    this.#inits = (pod.spec.initContainers ?? []).map((spec) => new ContainerRunner(spec, deps));
    this.#sidecars = this.#inits.filter(({ spec }) => spec.restartPolicy === "Always");
    this.#mains = pod.spec.containers.map((spec) => new ContainerRunner(spec, deps));
    this.#ended = this.#run();
  }

  /** Writes changed Secrets, ConfigMaps and tokens. */
  refreshVolumes(): void {
    this.#inputs.refresh().catch(() => undefined);
  }

  /** Stops the containers, and then removes the pod from the API. */
  terminate(graceSeconds: number): void {
    setTimeout(() => this.kill(), graceSeconds * 1_000);
    if (this.#terminating.signal.aborted) return;
    this.#terminating.abort();
    const options = { gracePeriodSeconds: 0, preconditions: { uid: this.#object.metadata.uid } };
    void Promise.all([this.#stop(), this.#ended])
      .then(() => this.#reports)
      .then(() => retryApiWrite(() => this.#node.api.call("DELETE", this.#path, options)));
  }

  kill(): void {
    this.#killed.abort();
  }

  get #path(): string {
    return `/api/v1/namespaces/${this.namespace}/pods/${this.#object.metadata.name}`;
  }

  async #run(): Promise<void> {
    await this.#awaitInputs();
    const refresher = setInterval(() => this.refreshVolumes(), REFRESH_MS);
    if (await this.#initialize()) {
      this.#phase = "Running";
      await Promise.all(this.#mains.map((main) => main.run(this.#object.spec.restartPolicy)));
    }
    await this.#stop();
    clearInterval(refresher);
    this.#network.remove();
    this.#phase = this.#mains.every(({ exitCode }) => exitCode === 0) ? "Succeeded" : "Failed";
    this.#report();
  }

  async #awaitInputs(): Promise<void> {
    const { signal } = this.#terminating;
    for (let said = ""; !signal.aborted; await sleepUnlessAborted(WAIT_MS, signal)) {
      try {
        await this.#inputs.refresh();
        for (const { spec } of [...this.#inits, ...this.#mains]) this.#inputs.environment(spec);
        return;
      } catch (error) {
        if (said !== String(error)) logToStderr(`${this.#path} waits: ${String(error)}`);
        said = String(error);
      }
    }
  }

  async #initialize(): Promise<boolean> {
    for (const init of this.#inits) {
      if (this.#terminating.signal.aborted) return false;
      if (this.#sidecars.includes(init)) {
        void init.run("Always");
        await init.started;
      } else {
        await init.run(this.#object.spec.restartPolicy === "Never" ? "Never" : "OnFailure");
        if (init.exitCode !== 0) return false;
      }
    }
    return !this.#terminating.signal.aborted;
  }

  /** Stops containers like the kubelet: preStop hooks run in parallel, and sidecars stop last, in reverse order. */
  async #stop(): Promise<void> {
    const others = [...this.#inits, ...this.#mains].filter((one) => !this.#sidecars.includes(one));
    let earlier: Promise<unknown> = Promise.all(others.map((container) => container.stop()));
    for (const sidecar of this.#sidecars.toReversed()) {
      earlier = Promise.all([earlier, sidecar.stop(earlier)]);
    }
    await earlier;
  }

  #report(): void {
    const send = async (): Promise<void> => {
      const patch = { metadata: { uid: this.#object.metadata.uid }, status: this.#status() };
      if (JSON.stringify(patch) === this.#reported) return;
      await this.#node.api.call("PATCH", `${this.#path}/status`, patch);
      this.#reported = JSON.stringify(patch);
    };
    this.#reports = this.#reports.then(() => retryApiWrite(send));
  }

  #status(): object {
    const isReady = [...this.#sidecars, ...this.#mains].every((container) => container.isReady);
    const facts = {
      PodScheduled: true,
      Initialized: this.#phase !== "Pending",
      ContainersReady: isReady,
      Ready: isReady,
    };
    for (const [type, isTrue] of Object.entries(facts)) {
      const status = isTrue ? "True" : "False";
      if (this.#conditions.get(type)?.status === status) continue;
      this.#conditions.set(type, { status, lastTransitionTime: new Date() });
    }
    const { ip } = this.#network;
    return {
      phase: this.#phase,
      startTime: this.#startTime,
      hostIP: NODE_IP,
      podIP: ip,
      podIPs: [{ ip }],
      conditions: [...this.#conditions].map(([type, condition]) => ({ type, ...condition })),
      initContainerStatuses: this.#inits.map(({ status }) => status),
      containerStatuses: this.#mains.map(({ status }) => status),
    };
  }
}
