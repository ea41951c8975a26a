import type { ApplicationExit } from "../../../shared/core/application-exit.ts";
import { BoundedMap } from "../../../shared/core/bounded-map.ts";
import type { Instance } from "../../../shared/core/instance.ts";
import { describeHealthCheck, type InstanceReport } from "../../../shared/core/status-report.ts";

/** Holds the result of the health check that made an instance unhealthy, once its agent has reported it. */
export interface CheckFailure {
  result: string;
}

/** Matches the agents' status reports with the registry's changes. The two take different paths, so either may come first. */
export class ReportedCauses {
  readonly #exits: BoundedMap<string, ApplicationExit>;
  /** The latest result of each health check that is failing. */
  readonly #failing: BoundedMap<string, string>;
  readonly #awaited: BoundedMap<string, CheckFailure>;

  constructor(limit: number) {
    this.#exits = new BoundedMap(limit);
    this.#failing = new BoundedMap(limit);
    this.#awaited = new BoundedMap(limit);
  }

  reported({ service, instanceId, registrationId, healthCheck, exit }: InstanceReport): void {
    const key = `${service}/${instanceId} ${registrationId}`;
    if (exit !== undefined) this.#exits.set(key, exit);
    if (healthCheck?.isPassing !== false) {
      this.#failing.delete(key);
      return;
    }
    const result = describeHealthCheck(healthCheck);
    this.#failing.set(key, result);
    const awaited = this.#awaited.get(key);
    if (awaited !== undefined) awaited.result = result;
    this.#awaited.delete(key);
  }

  /** Returns the failure of an instance that has just become unhealthy. Its `result` may be filled in later. */
  failureOf(instance: Instance): CheckFailure {
    const key = keyOf(instance);
    const failure = { result: this.#failing.get(key) ?? "" };
    if (failure.result === "") this.#awaited.set(key, failure);
    return failure;
  }

  exitOf(instance: Instance): ApplicationExit | undefined {
    return this.#exits.get(keyOf(instance));
  }
}

function keyOf({ namespace, service, id, registrationId }: Instance): string {
  return `${namespace}/${service}/${id} ${registrationId}`;
}
