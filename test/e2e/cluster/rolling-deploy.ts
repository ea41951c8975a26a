import { setTimeout as delay } from "node:timers/promises";
import { DrainOutcome, type DrainResponse } from "../../../src/gen/weir/v1/registry.ts";
import type { RegistrationTruth, TrueRegistration } from "../../support/registry/mesh-truth.ts";
import type { Replica } from "../harness/cluster.ts";
import { promisifyUnaryCall } from "../harness/control-plane.ts";
import { LOADED_SERVICE } from "../harness/scale.ts";
import type { InstanceFleet } from "./fleet.ts";

/** The pause between two instance replacements. */
const PAUSE_MS = 1_000;

/** The deadline of one drain call. The call is repeated until the drain is safe. */
const DRAIN_SECONDS = 5n;

/** The polling interval while waiting for a new process to register. */
const POLL_MS = 50;

export interface RollingDeployOptions {
  readonly truth: RegistrationTruth;
  readonly fleet: InstanceFleet;
  readonly replicas: readonly Replica[];
  /** Whether a replica is currently unresponsive. */
  readonly isSilent: (replicaId: string) => boolean;
}

/**
 * Continuously replaces the instances that receive requests, one at a time. An instance stops only after its drain
 * returns SAFE, regardless of faults.
 */
export class RollingDeploy {
  replaced = 0;
  /** The number of drain calls that failed or did not return SAFE in time. */
  waits = 0;
  readonly #options: RollingDeployOptions;
  #isStopping = false;
  #running: Promise<void> = Promise.resolve();
  #number = 0;

  constructor(options: RollingDeployOptions) {
    this.#options = options;
  }

  start(): void {
    this.#running = this.#run();
  }

  /** Resolves when the current instance replacement has finished, or was abandoned along with its drain. */
  async stop(): Promise<void> {
    this.#isStopping = true;
    await this.#running;
  }

  async #run(): Promise<void> {
    while (!this.#isStopping) {
      const [old] = this.#options.truth.liveOf(LOADED_SERVICE);
      if (old !== undefined) await this.#replace(old);
      await delay(PAUSE_MS);
    }
  }

  async #replace(old: TrueRegistration): Promise<void> {
    const { truth, fleet } = this.#options;
    const id = `${LOADED_SERVICE}-new-${++this.#number}`;
    const registrationId = `${id}.0`;
    fleet.register(fleet.clientOf(old), [{ service: LOADED_SERVICE, id, registrationId }]);
    while (truth.phaseOf(registrationId) !== "live" && !this.#isStopping) await delay(POLL_MS);
    while (!this.#isStopping) {
      if (await this.#isSafe(old)) {
        fleet.deregister(old);
        this.replaced++;
        return;
      }
      this.waits++;
      await delay(POLL_MS);
    }
  }

  async #isSafe({ service, id, registrationId }: TrueRegistration): Promise<boolean> {
    const { replicas, isSilent } = this.#options;
    const answering = replicas.filter((one) => !isSilent(one.id));
    const replica = answering[this.#number % answering.length];
    if (replica === undefined) return false;
    const lease = { service, registrationId, namespace: "default", instanceId: id };
    const deadline = { seconds: DRAIN_SECONDS, nanos: 0 };
    try {
      const { outcome } = await promisifyUnaryCall<DrainResponse>((callback) =>
        replica.registry.drain({ lease, deadline }, callback),
      );
      return outcome === DrainOutcome.DRAIN_OUTCOME_SAFE;
    } catch {
      return false;
    }
  }
}
