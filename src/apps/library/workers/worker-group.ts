import type { RegistrationHandover } from "../../../client/local-registration.ts";
import type { Port } from "../../../shared/core/instance.ts";

/** A worker that is silent for this long is replaced while at least a third of the default lease is left. */
const MAX_SILENCE_MS = 5_000;

/** A holder that died or hangs may have used generations that it never published. */
const UNPUBLISHED_GENERATIONS = 16;

export interface GroupWorker {
  readonly id: string;
  readonly pid: number;
  /** By the machine's monotonic clock. */
  readonly seenAtMs: number;
  readonly phase: "joining" | "serving" | "leaving";
  /** The detail of `setHealthy(false)`; absent while the worker is healthy. */
  readonly problem?: string | undefined;
  readonly inboundPorts?: readonly Port[] | undefined;
}

/** The workers that share an instance. Two releases share this state during a reload, so only add fields. */
export interface WorkerGroup {
  /** Oldest first. */
  readonly workers: readonly GroupWorker[];
  /** The id of the only worker that may register the instance and renew its lease. */
  readonly holder?: string | undefined;
  readonly registration?: RegistrationHandover | undefined;
}

/** Updates one worker's entry, and drops the workers that have died or hang. */
export function withWorker(
  group: WorkerGroup,
  own: GroupWorker,
  isRunning: (pid: number) => boolean,
): WorkerGroup {
  const workers = group.workers
    .map((one) => (one.id === own.id ? own : one))
    .filter((one) => Math.abs(own.seenAtMs - one.seenAtMs) < MAX_SILENCE_MS && isRunning(one.pid));
  if (!workers.includes(own)) workers.push(own);
  const { holder, registration } = group;
  if (holder === undefined || workers.some(({ id }) => id === holder)) return { ...group, workers };
  return {
    ...group,
    holder: undefined,
    workers,
    registration: registration && {
      ...registration,
      generation: registration.generation + UNPUBLISHED_GENERATIONS,
    },
  };
}

/** Chooses the holder. Only a live holder itself passes its role on, so two workers never register at once. */
export function nextHolder({ workers, holder }: WorkerGroup, own: GroupWorker): string | undefined {
  if (holder !== undefined && (holder !== own.id || own.phase === "joining")) return holder;
  const next =
    workers.find(({ phase }) => phase === "joining") ??
    workers.findLast(({ phase }) => phase === "serving");
  return next?.id;
}

/** @returns `undefined` unless every serving worker is unhealthy */
export function problemOfGroup({ workers }: WorkerGroup): string | undefined {
  const problems = workers.filter(({ phase }) => phase === "serving").map(({ problem }) => problem);
  return problems.includes(undefined) ? undefined : problems.at(-1);
}
