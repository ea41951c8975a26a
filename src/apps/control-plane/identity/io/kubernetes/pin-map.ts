import { MeshError } from "../../../../../shared/core/mesh-error.ts";
import type { KubernetesApi } from "../../../../../shared/kubernetes/kubernetes-api-types.ts";
import type { Log } from "../../../../../shared/log/log.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";
import { repeatEvery } from "../../../../../shared/timing/repeat.ts";
import { type Authority, activeRoot } from "../../core/authority.ts";

const CONFIG_MAP = { apiVersion: "v1", kind: "ConfigMap", plural: "configmaps" };

const TICK_MS = 1_000;

/** The interval for rechecking the ConfigMap, which reapplying the chart may empty. */
const CHECK_MS = 30_000;

interface ConfigMap {
  readonly metadata: { readonly resourceVersion: string };
  readonly data?: { readonly pin?: string };
}

/** The ConfigMap that holds the pin of the cluster's CA. Methods throw MeshError. */
export class CaPinConfigMap {
  readonly #api: KubernetesApi;
  readonly #name: { readonly namespace: string; readonly name: string };
  /** `NAMESPACE/NAME` */
  readonly key: string;

  constructor(api: KubernetesApi, key: string) {
    const [namespace = "", name = ""] = key.split("/");
    this.#api = api;
    this.#name = { namespace, name };
    this.key = key;
  }

  /** @returns the pin, or `undefined` while there is no CA */
  async read(): Promise<string | undefined> {
    return (await this.#get()).data?.pin || undefined;
  }

  /** Keeps the active root's pin published in the ConfigMap. @returns a function that stops publishing */
  keep(authority: () => Authority, clock: Clock, log: Log): () => void {
    let checked = { pin: "", atMs: 0 };
    let [isBusy, said] = [false, ""];
    const tick = async (): Promise<void> => {
      const { pin } = activeRoot(authority());
      if (isBusy || (pin === checked.pin && clock.nowMs() < checked.atMs + CHECK_MS)) return;
      isBusy = true;
      try {
        await this.#publish(authority());
        [checked, said] = [{ pin, atMs: clock.nowMs() }, ""];
      } catch (error) {
        const { code, message } = error as MeshError;
        if (message !== said && code !== "ETAG_MISMATCH")
          log.warn({ configMap: this.key }, `cannot publish the CA's pin: ${message}`);
        said = message;
      }
      isBusy = false;
    };
    void tick();
    return repeatEvery(clock, TICK_MS, () => void tick());
  }

  async #publish(authority: Authority): Promise<void> {
    const { metadata, data: { pin: former = "" } = {} } = await this.#get();
    const { pin } = activeRoot(authority);
    if (former === pin) return;
    if (former !== "" && !authority.roots.some((root) => root.pin === former)) {
      const message =
        "it holds that of another CA, or of a root that this replica does not know yet";
      throw new MeshError("INVALID_ARGUMENT", message);
    }
    const change = { metadata: { resourceVersion: metadata.resourceVersion }, data: { pin } };
    await this.#api.patch(CONFIG_MAP, this.#name, change);
  }

  async #get(): Promise<ConfigMap> {
    const map = await this.#api.get<ConfigMap>(CONFIG_MAP, this.#name);
    if (map !== undefined) return map;
    throw new MeshError(
      "RESOURCE_NOT_FOUND",
      `there is no ConfigMap ${this.key}; create an empty one`,
    );
  }
}
