import { hash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import { withAgentLabels } from "../../../shared/core/agent-labels.ts";
import { KUBE_CA_KEY, POD_CONDITION_KEY } from "../../../shared/core/kubernetes-metadata.ts";
import { trafficLabels, trafficOf } from "../../../shared/core/kubernetes-traffic.ts";
import type { MeshError } from "../../../shared/core/mesh-error.ts";
import type { PodPlacement } from "../../../shared/kubernetes/core/pod-readiness.ts";
import type { Log } from "../../../shared/log/log.ts";
import { SerialQueue } from "../../../shared/timing/serial-queue.ts";
import type { RunningAgent } from "../application/running-agent.ts";

type Reload = RunningAgent["reload"];
type AgentConfig = Parameters<Reload>[0];

interface Facts {
  readonly condition?: string | undefined;
  readonly placement?: PodPlacement;
}

const MIXED =
  "the pod's Service also has pods without an agent; callers with agents use only the injected pods, whatever their affinity, until all pods have agents";

function isMixed({ placement }: Facts): boolean {
  return placement !== undefined && trafficOf({ metadata: placement.labels }).isMixed === true;
}

/** Uses only the first certificate, because some clusters append others that they renew. */
function digestOf(bundle: string): string | undefined {
  const first = /-----BEGIN CERTIFICATE-----([^-]+)/.exec(bundle)?.[1];
  return first && hash("sha256", Buffer.from(first, "base64")).slice(0, 16);
}

/** Adds what the agent learns about its pod to its configuration: the zone, and the labels that direct callers. */
export class PodFacts {
  readonly #log: Log;
  readonly #reloads = new SerialQueue();
  readonly #assumed: Map<string, string>;
  readonly #caDigest: string | undefined;
  #facts: Facts = {};
  #refresh: (() => void) | undefined;

  /**
   * @param isUninformed whether no replica can tell if the Service has pods without agents, so that callers must assume it
   * @param clusterCa the CA bundle of the pod's service account (PEM); empty if the pod mounts none
   */
  constructor(isUninformed: boolean, clusterCa: string, log: Log) {
    this.#caDigest = digestOf(clusterCa);
    this.#assumed = trafficLabels({ isMixed: isUninformed });
    this.#log = log;
  }

  get isMixed(): boolean {
    return isMixed(this.#facts);
  }

  update(facts: Facts): void {
    const former = this.#facts;
    this.#facts = { ...former, ...facts };
    if (isMixed(this.#facts) && !isMixed(former)) this.#log.warn({}, MIXED);
    if (!isDeepStrictEqual(former, this.#facts)) this.#refresh?.();
  }

  addTo<Config extends AgentConfig>(config: Config): Config {
    const { condition, placement } = this.#facts;
    const labels = {
      [POD_CONDITION_KEY]: condition,
      ...Object.fromEntries(placement?.labels ?? this.#assumed),
      [KUBE_CA_KEY]: this.#caDigest,
    };
    const instances = config.instances.map((local) => {
      const metadata = withAgentLabels(local.instance.metadata, labels);
      return { ...local, instance: { ...local.instance, metadata } };
    });
    const place = config.place && {
      ip: config.place.ip,
      node: placement?.node || config.place.node,
      zone: placement?.zone || config.place.zone,
    };
    return { ...config, instances, ...(place && { place }) };
  }

  /**
   * Applies the facts to a running agent from now on.
   * @param first the agent's configuration without facts
   * @returns a reload function that preserves the facts
   */
  applyBy(reload: Reload, first: AgentConfig): Reload {
    let config = first;
    const withFacts = (wanted?: AgentConfig): ReturnType<Reload> =>
      this.#reloads.run(async () => {
        const next = wanted ?? config;
        const result = await reload(this.addTo(next));
        config = next;
        return result;
      });
    const failed = (err: MeshError): void => {
      if (err.code !== "DRAINING")
        this.#log.warn({ err }, "callers are not told how the pod's Service directs traffic");
    };
    this.#refresh = () => void withFacts().catch(failed);
    this.#refresh();
    return withFacts;
  }
}
