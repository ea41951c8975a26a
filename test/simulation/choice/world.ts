import { DEFAULT_RETRY_BUDGET } from "../../../src/proxy/core/retry-budget.ts";
import { DataPlane } from "../../../src/proxy/data-plane.ts";
import type { AttemptTarget } from "../../../src/shared/core/attempt-target.ts";
import type { Endpoint } from "../../../src/shared/core/endpoint.ts";
import { hash32, mix32 } from "../../../src/shared/core/hash.ts";
import type { Protocol } from "../../../src/shared/core/instance.ts";
import { invariant } from "../../../src/shared/core/invariant.ts";
import type { Random } from "../../../src/shared/core/random.ts";
import type { ProbeResult } from "../../../src/shared/probe/prober.ts";
import { anEndpoint, aSnapshot } from "../../support/client/endpoint-updates.ts";
import { FakeAttachSource, FakeWatchSource } from "../../support/client/fake-streams.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { dataPlaneConfig } from "../../support/mesh/data-plane-config.ts";
import { SimTimeline } from "../timeline.ts";
import { ModelInstance, REFUSED } from "./instance.ts";
import { MAIN_PORT, placesOf, portsOf, routeOf } from "./layout.ts";
import type { Scenario } from "./scenario.ts";

const PROTOCOL_OF: Readonly<Record<Scenario["traffic"], Protocol>> = {
  http: "http1",
  grpc: "grpc",
  tcp: "tcp",
  "tcp-pool": "tcp",
};

const HEARTBEAT_MS = 10_000;

/** A real data plane with the default settings, between a model control plane and model instances. */
export class ChoiceWorld {
  readonly timeline = new SimTimeline();
  readonly scenario: Scenario;
  readonly instances: readonly ModelInstance[];
  readonly plane: DataPlane;
  readonly log: { readonly atMs: number; readonly text: string }[] = [];
  /** Describes the first attempt that went where it must not. */
  forbidden: string | undefined;
  /** The session header or cookies of each customer. */
  readonly sessions = new Map<number, string>();
  readonly #source = new FakeWatchSource();
  readonly #services: readonly string[];
  #random: Random = seededRandom(0);
  #version = 0;

  constructor(scenario: Scenario, isBaseline: boolean) {
    this.scenario = scenario;
    this.instances = placesOf(scenario).map(
      (place) => new ModelInstance(place, scenario, this.timeline),
    );
    this.#services = [...new Set(this.instances.map(({ place }) => place.service))];
    this.plane = this.#newPlane();
    this.plane.start();
    this.#source.last.welcome();
    for (const service of this.#services) this.#publishResources(service, isBaseline);
    this.publishEndpoints();
    const rejected = this.log.find(({ text }) => /cannot apply|does not know/.test(text));
    invariant(rejected === undefined, `the agent rejects the scenario: ${rejected?.text}`);
    this.#beat();
  }

  /** Gives a request the same random numbers as in the baseline, so that chance does not separate the two runs. */
  reseed(request: number): void {
    this.#random = seededRandom(mix32(mix32(this.scenario.seed) + request));
  }

  publishEndpoints(): void {
    for (const service of this.#services) {
      const endpoints = this.instances
        .filter(({ place }) => place.service === service)
        .map((instance) => this.#endpointOf(instance));
      this.#source.last.listener.update(
        aSnapshot(endpoints, { service, version: ++this.#version }),
      );
    }
  }

  /** Returns the instance that an attempt addresses, and checks that the configuration allows it. */
  reach({ address, port, key }: AttemptTarget, isCopy = false): ModelInstance {
    const instance = this.#instanceAt(address.value);
    const { id, role } = instance.place;
    instance.poolKey = key;
    if (port !== MAIN_PORT || (role === "excluded") !== isCopy)
      this.forbid(`a ${isCopy ? "copy" : "request"} went to ${id}:${port}`);
    if (role === "backup" && this.timeline.nowMs < this.scenario.fromMs)
      this.forbid("a request went to the backup while all was well");
    return instance;
  }

  forbid(what: string): void {
    this.forbidden ??= `${what} at ${(this.timeline.nowMs / 1_000).toFixed(1)} s`;
  }

  addressOf(customer: number): string {
    return this.scenario.isAnonymous ? "127.0.0.1" : `10.1.0.${customer + 1}`;
  }

  #instanceAt(host: string): ModelInstance {
    const instance = this.instances.find(({ place }) => place.id === host);
    invariant(instance !== undefined, "the agent uses only published addresses");
    return instance;
  }

  #beat(): void {
    this.#source.last.listener.heartbeat();
    this.timeline.after(HEARTBEAT_MS, () => this.#beat());
  }

  #endpointOf({ place, isHealthy }: ModelInstance): Endpoint {
    const protocol = PROTOCOL_OF[this.scenario.traffic];
    return {
      ...anEndpoint(place.id, { state: isHealthy ? "healthy" : "unhealthy" }),
      address: { kind: "hostname", value: place.id },
      ports: portsOf(this.scenario, place).map((port) => ({ ...port, protocol })),
      priority: place.priority,
      metadata: new Map([["version", place.version]]),
    };
  }

  #publishResources(service: string, isBaseline: boolean): void {
    const specs = {
      Route: service === "orders" ? routeOf(this.scenario) : undefined,
      Policy: isBaseline ? { ejection: false } : undefined,
    };
    this.#source.last.listener.update({
      type: "service",
      namespace: "default",
      service,
      version: ++this.#version,
      settled: true,
      defaults: { protocol: PROTOCOL_OF[this.scenario.traffic], policy: this.scenario.balancing },
      resources: Object.entries(specs).flatMap(([kind, spec]) =>
        spec === undefined ? [] : { kind, spec: JSON.stringify(spec), revision: 1 },
      ),
    });
  }

  #probe(host: string, timeoutMs: number): Promise<ProbeResult> {
    return new Promise((resolve) => {
      this.#instanceAt(host).connect(timeoutMs, (detail) =>
        resolve({ ok: detail === "", detail, ...(detail === REFUSED && { isRefused: true }) }),
      );
    });
  }

  #newPlane(): DataPlane {
    const { timeline } = this;
    const { percent: budgetPercent, minPerSecond } = DEFAULT_RETRY_BUDGET;
    const note = (fields: object, message: string): void => {
      this.log.push({ atMs: timeline.nowMs, text: `${message} ${JSON.stringify(fields)}` });
    };
    const ownerOf = (key: string): ModelInstance | undefined =>
      this.instances.find(({ poolKey }) => poolKey === key);
    return new DataPlane(
      {
        id: () => "web",
        routes: [],
        config: {
          ...dataPlaneConfig(["one:1"], this.#services),
          retries: { attempts: 2, budgetPercent, minPerSecond },
          pool: { maxConnectionsPerEndpoint: 10_000 },
          closeConnectionsOn: this.scenario.closesOnFailback ? ["failback"] : [],
        },
      },
      {
        softwareVersion: "1",
        clock: {
          nowMs: () => timeline.nowMs,
          wallMs: () => 1_700_000_000_000 + timeline.nowMs,
          after: (delayMs, task) => timeline.after(delayMs, task),
        },
        random: () => this.#random(),
        log: { debug: () => undefined, info: note, warn: note, error: note },
        newId: () => "run",
        signer: (text) => String(hash32(text)).padStart(16, "0"),
        watchSource: this.#source,
        attachSource: new FakeAttachSource(),
        prober: { probe: ({ host }, timeoutMs) => this.#probe(host, timeoutMs) },
        lastKnownGood: { load: () => undefined, save: () => Promise.resolve() },
        retirePool: (key) => ownerOf(key)?.closeIdle(),
        // A real socket reports its close in a later turn of the event loop.
        cutPool: (key) => timeline.after(0, () => ownerOf(key)?.closeAll()),
      },
    );
  }
}
