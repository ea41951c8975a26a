import type { RegistryService } from "../../../../api/registry-service.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Principal } from "../../../../shared/listener/authorizer.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import {
  type CandidateServiceViews,
  longPollServiceViews,
  readingServices,
} from "../named-services.ts";
import { buildNacosServiceInfo, type NacosServiceQuery } from "./instances.ts";
import type { NacosSink } from "./nacos-service.ts";
import { nacosServiceCandidates } from "./names.ts";

/** The limit per client, far more services than one application should call. */
const MAX_SUBSCRIPTIONS = 1_000;

export class NacosSubscriptions {
  readonly #registry: RegistryService;
  readonly #clock: Clock;
  readonly #caller: Principal;
  readonly #sink: NacosSink;
  readonly #open = new Map<string, AbortController>();
  #lastMs = 0;
  #pushes = 0;
  #isClosed = false;

  constructor(registry: RegistryService, clock: Clock, caller: Principal, sink: NacosSink) {
    this.#registry = registry;
    this.#clock = clock;
    this.#caller = caller;
    this.#sink = sink;
  }

  async query(wanted: NacosServiceQuery) {
    this.#reading(wanted)();
    return this.#infoOf(wanted, await this.#since(wanted, -1, new AbortController().signal));
  }

  /** Subscribes, and pushes the instance list at once, because a reconnecting client ignores the response. */
  async subscribe(wanted: NacosServiceQuery) {
    const key = keyOf(wanted);
    if (this.#open.size >= MAX_SUBSCRIPTIONS && !this.#open.has(key)) {
      const description = `${MAX_SUBSCRIPTIONS} services a client`;
      const message = `a client may subscribe to ${MAX_SUBSCRIPTIONS} services`;
      throw new MeshError("LIMIT_REACHED", message, {
        quota: { subject: "subscriptions", description },
      });
    }
    const info = await this.query(wanted);
    if (!this.#open.has(key) && !this.#isClosed) {
      const controller = new AbortController();
      this.#open.set(key, controller);
      const endReading = this.#reading(wanted);
      this.#follow(wanted, controller.signal)
        .catch((error: unknown) => this.#sink.fail(error))
        .finally(endReading);
    }
    return info;
  }

  unsubscribe(wanted: NacosServiceQuery): void {
    this.#open.get(keyOf(wanted))?.abort();
    this.#open.delete(keyOf(wanted));
  }

  closed(): void {
    this.#isClosed = true;
    for (const controller of this.#open.values()) controller.abort();
  }

  async #follow(wanted: NacosServiceQuery, signal: AbortSignal): Promise<void> {
    const { namespace, serviceName, groupName } = wanted;
    for (let version = -1; ;) {
      const known = await this.#since(wanted, version, signal);
      if (signal.aborted) return;
      version = known.version;
      const serviceInfo = await this.#infoOf(wanted, known);
      if (serviceInfo.hosts === null) continue;
      const requestId = String(++this.#pushes);
      const body = { requestId, module: "naming", namespace, serviceName, groupName, serviceInfo };
      await this.#sink.send({ type: "NotifySubscriberRequest", body });
    }
  }

  #reading(wanted: NacosServiceQuery): () => void {
    return readingServices(
      this.#registry,
      { kind: "nacos", caller: this.#caller },
      nacosServiceCandidates(wanted),
    );
  }

  #since(
    wanted: NacosServiceQuery,
    version: number,
    signal: AbortSignal,
  ): Promise<CandidateServiceViews> {
    return longPollServiceViews(
      this.#registry,
      this.#caller,
      nacosServiceCandidates(wanted),
      version,
      signal,
    );
  }

  #infoOf(wanted: NacosServiceQuery, known: CandidateServiceViews) {
    this.#lastMs = Math.max(Math.floor(this.#clock.wallMs()), this.#lastMs + 1);
    return buildNacosServiceInfo(wanted, known, this.#lastMs, this.#registry.placeOf(this.#caller));
  }
}

function keyOf({ namespace, groupName, serviceName, clusters }: NacosServiceQuery): string {
  return JSON.stringify([namespace, groupName, serviceName, clusters]);
}
