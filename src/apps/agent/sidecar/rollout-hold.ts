import { z } from "zod";
import type { ServiceEntry, ServiceTable } from "../../../proxy/upstream/service-table.ts";
import {
  ReadinessHold,
  type SteppedRollout,
  workloadOf,
} from "../../../routing/core/rolling-update.ts";
import { ROLLOUT_KIND } from "../../../routing/core/route-spec.ts";
import { labelsField, rolloutTrafficShape } from "../../../routing/schema/route-schema.ts";
import type { Instance } from "../../../shared/core/instance.ts";
import type { Log } from "../../../shared/log/log.ts";
import type { Clock } from "../../../shared/timing/clock.ts";

/** How long a registered pod waits to find itself in its service's list, which tells it about a rollout. */
const LIST_WAIT_MS = 10_000;

const steppedRollout = z.object({
  ...rolloutTrafficShape,
  state: z.string(),
  step: z.number(),
  steps: z.array(z.number()),
  from: z.array(labelsField).optional(),
});

/**
 * Keeps a workload's new pod unready while a rollout judges its version. The instance stays healthy, and gets the
 * rollout's share through the mesh. The decision uses the agent's own copy of the service, so an outage changes nothing.
 */
export class RolloutHold {
  readonly #clock: Clock;
  readonly #log: Log;
  readonly #hold = new ReadinessHold();
  #firstAskedAtMs: number | undefined;
  #why: string | undefined;

  constructor(clock: Clock, log: Log) {
    this.#clock = clock;
    this.#log = log;
  }

  /** Call only when the pod could otherwise become ready. */
  isHeld(
    table: Pick<ServiceTable, "subscribe">,
    own: Pick<Instance, "namespace" | "service" | "id" | "metadata"> | undefined,
  ): boolean {
    if (own === undefined || workloadOf(own.metadata) === undefined) return false;
    const nowMs = this.#clock.nowMs();
    this.#firstAskedAtMs ??= nowMs;
    const entry = table.subscribe(own.namespace, own.service);
    const members = entry?.set.endpoints() ?? [];
    const isListed = members.some(({ id }) => id === own.id);
    if (!isListed && nowMs - this.#firstAskedAtMs < LIST_WAIT_MS) return true;
    const why = this.#hold.review(own.metadata, rolloutOf(entry), members, nowMs);
    if (why !== undefined && why !== this.#why)
      this.#log.info({}, `the pod stays unready, so that Kubernetes keeps the old pods: ${why}`);
    this.#why = why;
    return why !== undefined;
  }
}

function rolloutOf(entry: ServiceEntry | undefined): SteppedRollout | undefined {
  const stored = entry?.resources?.find(({ kind }) => kind === ROLLOUT_KIND);
  return stored && steppedRollout.safeParse(JSON.parse(stored.spec)).data;
}
