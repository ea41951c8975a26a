import { GATED_CAPABILITIES, type ReplicaCapability } from "../shared/core/capabilities.ts";
import type { Log } from "../shared/log/log.ts";
import type { Clock } from "../shared/timing/clock.ts";
import {
  type FeatureGateInput,
  findWaitingFeature,
  type WaitingFeature,
} from "./core/feature-gate.ts";
import {
  describeIncompatibleReplica,
  type IncompatibleReplica,
  IncompatibleReplicas,
} from "./core/incompatible-replicas.ts";

/** Tracks peers on other releases: older replicas that features wait for, and incompatible replicas. */
export class MixedReleases {
  readonly #facts: () => FeatureGateInput;
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #strays = new IncompatibleReplicas();
  readonly #logged = new Map<string, string>();

  constructor(facts: () => FeatureGateInput, clock: Clock, log: Log) {
    this.#facts = facts;
    this.#clock = clock;
    this.#log = log;
  }

  /**
   * Returns why a capability cannot be used yet, or `undefined` if all replicas have it. Check before each use, because
   * a replica may return with an older release.
   */
  waitingFor(capability: ReplicaCapability): WaitingFeature | undefined {
    return findWaitingFeature(capability, this.#facts());
  }

  get waiting(): WaitingFeature[] {
    return GATED_CAPABILITIES.flatMap((capability) => this.waitingFor(capability) ?? []);
  }

  get strays(): IncompatibleReplica[] {
    return this.#strays.list(this.#clock.nowMs());
  }

  heardStray(stray: IncompatibleReplica): void {
    if (this.#strays.heard(stray, this.#clock.nowMs()))
      this.#log.warn({ ...stray }, describeIncompatibleReplica(stray));
  }

  /** Logs when a feature starts or stops waiting for older replicas to be upgraded. */
  review(): void {
    for (const capability of GATED_CAPABILITIES) {
      const waiting = this.waitingFor(capability);
      if (waiting === undefined) {
        if (this.#logged.delete(capability))
          this.#log.info({ capability }, `all replicas have ${capability}`);
      } else if (
        waiting.replicaIds.length > 0 &&
        this.#logged.get(capability) !== waiting.message
      ) {
        this.#logged.set(capability, waiting.message);
        this.#log.info({ capability }, waiting.message);
      }
    }
  }
}
