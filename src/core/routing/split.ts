import { hash32, mix32 } from "../model/hash.ts";
import type { Metadata } from "../model/instance.ts";
import { type ServiceKey, serviceKey } from "../model/names.ts";
import type { Random } from "../model/random.ts";
import { hasLabels, type LabelSubset, labelsText, sharesKey } from "./label-subset.ts";
import type { BackendSpec, Labels, RolloutTraffic } from "./route-spec.ts";

/** Instances that get a share of a rule's requests. */
export interface Backend {
  readonly service: ServiceKey;
  /** `undefined` for all instances. */
  readonly subset: LabelSubset | undefined;
  /** The name of the instances' port; `undefined` leaves it to the caller. */
  readonly port?: string | undefined;
  /** Its requests get this status from the caller. Its subset has no instance. */
  readonly status?: number | undefined;
  /** A sentence without its full stop, for a status that is not the rule's own. */
  readonly why?: string;
  /** For people and metrics: `version=v2`, `not version=v2`, `shop/carts`, `all`. */
  readonly name: string;
  /** Above 0. */
  readonly weight: number;
  /** Index of the document's backend. A rollout divides one of those in two. */
  readonly origin: number;
  /** Identifies it in sticky splits, whatever its weight and position. */
  readonly seed: number;
  /** The labels that the Route selects, if a rollout narrows them further. */
  readonly routeLabels?: Labels;
}

/** How requests are divided. */
export interface Split {
  /** Of the first rule that has it. */
  readonly name: string;
  readonly backends: readonly [Backend, ...Backend[]];
  readonly sticky: string | undefined;
  /** The cookie with the mesh's own key for new visitors, which takes precedence over `sticky`. */
  readonly visitorField: string | undefined;
  /** A backend without healthy instances fails its share. */
  readonly failsWhenEmpty: boolean;
}

/** Of the versions that a backend leaves out. Its name is a label of metrics. */
const MAX_NAMED = 3;

const NO_INSTANCE: LabelSubset = { labels: {}, without: [{}] };

/** `orders` or `shop/orders`, as a document of `own` means it. */
export function serviceNamed(text: string | undefined, own: ServiceKey): ServiceKey {
  if (text === undefined) return own;
  return text.includes("/") ? (text as ServiceKey) : serviceKey(own.split("/")[0] ?? "", text);
}

/** A backend whose requests get a status from the caller. */
export function statusBackend(service: ServiceKey, status: number): Backend {
  const name = `status ${status}`;
  return { service, subset: NO_INSTANCE, status, name, weight: 1, origin: 0, seed: hash32(name) };
}

/** Turns the backends of one service's documents into those that get requests. Equal subsets become one object. */
export class BackendBuilder {
  readonly #own: ServiceKey;
  readonly #rollout: RolloutTraffic | undefined;
  readonly #subsets = new Map<string, LabelSubset>();

  constructor(own: ServiceKey, rollout: RolloutTraffic | undefined) {
    this.#own = own;
    this.#rollout = rollout;
  }

  /** @param whole what a backend stands for that is the service itself, without a subset */
  build(specs: readonly BackendSpec[], whole: readonly BackendSpec[] = [{}]): Backend[] {
    const wholeWeight = whole.reduce((sum, { weight = 1 }) => sum + weight, 0);
    const partsOf = (spec: BackendSpec, origin: number): Backend[] => {
      const { subset, status, weight = 1 } = spec;
      const service = serviceNamed(spec.service, this.#own);
      if (status !== undefined) return [{ ...statusBackend(service, status), weight, origin }];
      if (service !== this.#own) return [this.#backend(service, subset ?? {}, weight, origin)];
      if (subset !== undefined) return this.#divided(subset, weight, origin);
      return whole.flatMap((part) =>
        this.#divided(part.subset ?? {}, (weight * (part.weight ?? 1)) / wholeWeight, origin),
      );
    };
    return specs
      .flatMap((spec, origin) => partsOf(spec, origin).map((part) => atPort(part, spec.port)))
      .filter(({ weight }) => weight > 0);
  }

  /** A backend that no rollout divides. */
  plain({ service, subset = {}, port }: BackendSpec): Backend {
    return atPort(this.#backend(serviceNamed(service, this.#own), subset, 1, 0), port);
  }

  #divided(routeLabels: Labels, weight: number, origin: number): Backend[] {
    const parts = this.#byVersion(routeLabels, weight, origin);
    return this.#rollout === undefined ? parts : parts.map((part) => ({ ...part, routeLabels }));
  }

  /** A subset that names the label of the rollout has chosen its version itself. */
  #byVersion(labels: Labels, weight: number, origin: number): Backend[] {
    const { to = {}, percent, retired = [] } = this.#rollout ?? {};
    const without = retired.filter((other) => !sharesKey(other, labels));
    if (percent === undefined || sharesKey(to, labels)) {
      return [this.#backend(this.#own, labels, weight, origin, without)];
    }
    const oldWeight = (weight * (100 - percent)) / 100;
    return [
      this.#backend(this.#own, labels, oldWeight, origin, [...without, to]),
      this.#backend(this.#own, { ...labels, ...to }, (weight * percent) / 100, origin),
    ];
  }

  #backend(
    service: ServiceKey,
    labels: Labels,
    weight: number,
    origin: number,
    without: readonly Labels[] = [],
  ): Backend {
    const own = labelsText(labels);
    const excluded = without.slice(-MAX_NAMED).map((other) => `not ${labelsText(other)}`);
    const more = without.length > MAX_NAMED ? ["not earlier versions"] : [];
    const text = [own, ...more, ...excluded].join(" ").trim();
    const key = JSON.stringify([labels, without]);
    const subset = text === "" ? undefined : (this.#subsets.get(key) ?? { labels, without });
    if (subset !== undefined) this.#subsets.set(key, subset);
    const name = `${service === this.#own ? "" : service} ${text}`.trim() || "all";
    return { service, subset, name, weight, origin, seed: hash32(`${service} ${own}`) };
  }
}

/** Whether the Route selects an instance for this backend, whichever versions the service's rollout excludes. */
export function selectsWithoutRollout({ routeLabels }: Backend, metadata: Metadata): boolean {
  return routeLabels !== undefined && hasLabels(metadata, routeLabels);
}

function atPort(backend: Backend, port: string | undefined): Backend {
  if (port === undefined) return backend;
  const name = `${backend.name} port ${port}`;
  return { ...backend, port, name, seed: mix32(backend.seed ^ hash32(port)) };
}

/**
 * Chooses by weight among the backends that `isEligible` accepts.
 *
 * With a key, the choice is weighted rendezvous hashing: a key leaves a backend only for one whose weight has grown in
 * relation to it. Source: Schindelhauer and Schomaker, "Weighted Distributed Hash Tables", 2005.
 *
 * @param key hash of the request's sticky key; `undefined` for a random choice
 */
export function chooseBackend(
  backends: readonly Backend[],
  key: number | undefined,
  random: Random,
  isEligible?: (backend: Backend) => boolean,
): Backend | undefined {
  let best: Backend | undefined;
  let score = 0;
  for (const backend of backends) {
    if (isEligible?.(backend) === false) continue;
    if (key === undefined) {
      score += backend.weight;
      if (best === undefined || random() * score < backend.weight) best = backend;
      continue;
    }
    const draw = (mix32(key ^ backend.seed) + 0.5) / 2 ** 32;
    const own = backend.weight / -Math.log(draw);
    if (own > score) [best, score] = [backend, own];
  }
  return best;
}
