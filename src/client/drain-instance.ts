import type { ControlPlaneApi, DrainReport } from "../api/control-plane-api.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import { isTransient } from "../shared/core/transient-error.ts";
import type { Clock } from "../shared/timing/clock.ts";
import { pause } from "../shared/timing/pause.ts";
import type { LeaseIdentifier } from "./attach-source.ts";
import type { ConnectionState } from "./connection-loop.ts";
import type { LocalInstance } from "./local-instance.ts";
import type { RegistrationView } from "./local-registration.ts";

/** The deadline of one drain call. It is short, so that the client can stop early when waiting no longer helps. */
const STEP = { minMs: 100, maxMs: 1_000, shareOfWait: 0.25 };

const RECONNECT_CHECK_MS = 100;

export interface DrainContext {
  readonly connection: ConnectionState;
  readonly replicas: readonly string[];
  instances(): readonly RegistrationView[];
  replacedLease?(key: string): LeaseIdentifier | undefined;
}

export interface DrainApi {
  readonly registry: Pick<ControlPlaneApi["registry"], "drain">;
  close(): void;
}

export interface DrainDependencies {
  readonly clock: Clock;
  readonly openApi: (address: string) => DrainApi;
  /** How long the drain waits for a lost control plane. The default is the whole drain, because a replica may be restarting. */
  readonly maxOutageMs?: number | undefined;
  /** The monotonic time until which the drain waits for clients with cached lists or a lost control plane, before or after its deadline. */
  readonly listsUntilMs?: number | undefined;
  /** Called once if those clients keep the drain open beyond its deadline. */
  readonly onExtended?: (remainingMs: number) => void;
}

/**
 * Stops new requests to a local instance, and waits until no client uses it or `budgetMs` has elapsed.
 * Only clients with cached lists can extend that time, because the control plane knows when they stop calling.
 *
 * @returns the last report; `undefined` when the instance is not registered or no control plane is reachable.
 */
export async function drainInstance(
  plane: DrainContext,
  local: LocalInstance,
  { clock, openApi, maxOutageMs = Infinity, listsUntilMs, onExtended }: DrainDependencies,
  budgetMs: number,
): Promise<DrainReport | undefined> {
  const startMs = clock.nowMs();
  const waitedMs = (): number => clock.nowMs() - startMs;
  let report: DrainReport | undefined;
  let isExtended = false;
  const timeLeftMs = (): number => {
    const [leftMs, cachedMs] = [budgetMs - waitedMs(), cachedForMs(report?.pending ?? [])];
    if (leftMs > 0 || cachedMs === 0 || listsUntilMs === undefined) return leftMs;
    if (!isExtended && clock.nowMs() < listsUntilMs) onExtended?.(cachedMs);
    isExtended = true;
    return listsUntilMs - clock.nowMs();
  };
  const others = new OtherReplicas(plane, openApi);
  for (let leftMs = budgetMs; leftMs > 0; leftMs = timeLeftMs()) {
    const untilMs = clock.nowMs() + Math.min(leftMs, maxOutageMs);
    const lease = await connectedLease(
      plane,
      local,
      clock,
      Math.min(untilMs, listsUntilMs ?? untilMs),
    );
    if (lease === undefined) break;
    const stepMs = nextStepMs(report, waitedMs());
    const answer = await ask(
      openApi(plane.connection.address),
      lease,
      Math.min(timeLeftMs(), stepMs),
    );
    if (answer === "refused") break;
    others.tellIfNeeded(lease, answer);
    if (answer === "away") await pause(clock, RECONNECT_CHECK_MS);
    else report = answer;
    if (report !== undefined && isWaitOver(report, clock.nowMs(), listsUntilMs)) break;
  }
  others.close();
  return report && { ...report, waitedMs: waitedMs() };
}

/**
 * A replica answers before a call's deadline only if the drain is safe, which a last instance never is. Its calls are
 * therefore shorter, because callers hold their requests until it learns that it is idle.
 */
function nextStepMs(report: DrainReport | undefined, waitedMs: number): number {
  if (report !== undefined && !isLastInstance(report)) return STEP.maxMs;
  return Math.min(STEP.maxMs, Math.max(STEP.minMs, STEP.shareOfWait * waitedMs));
}

function isLastInstance({ pending }: DrainReport): boolean {
  return pending.some(({ reason }) => reason === "last-endpoint");
}

function isWaitOver(report: DrainReport, nowMs: number, listsUntilMs = Infinity): boolean {
  return isDrainOver(report) || (nowMs >= listsUntilMs && listWaitMsOf(report) > STEP.maxMs);
}

/**
 * Sends the drain to the other replicas too. Failing over from a hung or partitioned replica takes longer than the
 * drain, and the other replicas' agents would keep sending requests meanwhile.
 */
class OtherReplicas {
  readonly #plane: DrainContext;
  readonly #openApi: DrainDependencies["openApi"];
  #told: DrainApi[] | undefined;

  constructor(plane: DrainContext, openApi: DrainDependencies["openApi"]) {
    this.#plane = plane;
    this.#openApi = openApi;
  }

  tellIfNeeded(lease: LeaseIdentifier, answer: DrainReport | "away"): void {
    const isNeeded =
      answer === "away" || answer.pending.some(({ reason }) => reason === "replica-unreachable");
    if (!isNeeded || this.#told !== undefined) return;
    const { replicas, connection } = this.#plane;
    this.#told = replicas
      .filter((address) => address !== connection.address)
      .map((address) => this.#openApi(address));
    for (const api of this.#told)
      api.registry.drain({ lease, deadlineMs: 0 }).catch(() => undefined);
  }

  close(): void {
    for (const api of this.#told ?? []) api.close();
  }
}

async function ask(
  api: DrainApi,
  lease: LeaseIdentifier,
  deadlineMs: number,
): Promise<DrainReport | "refused" | "away"> {
  try {
    return await api.registry.drain({ lease, deadlineMs: Math.max(1, deadlineMs) });
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    return isTransient(error) ? "away" : "refused";
  } finally {
    api.close();
  }
}

/** @returns `undefined` when no server has this process's registration. */
function leaseOf(
  plane: DrainContext,
  { key, instance }: LocalInstance,
): LeaseIdentifier | undefined {
  const view = plane.instances().find((one) => one.key === key);
  // An instance with the status `away` that has a generation can still be drained, because it is only moving to another
  // replica.
  if (view === undefined) return undefined;
  if (view.generation === 0) return plane.replacedLease?.(key);
  if (view.status === "superseded" || view.status === "evicted") return undefined;
  const { namespace, service, id: instanceId } = instance;
  return { namespace, service, instanceId, registrationId: view.registrationId };
}

/** Waits for a connection. @returns `undefined` if there is none in time, or the instance has left meanwhile. */
async function connectedLease(
  plane: DrainContext,
  local: LocalInstance,
  clock: Clock,
  untilMs: number,
): Promise<LeaseIdentifier | undefined> {
  for (;;) {
    const [lease, { isConnected, isRefused }] = [leaseOf(plane, local), plane.connection];
    if (isConnected || lease === undefined) return lease;
    if (isRefused || clock.nowMs() >= untilMs) return undefined;
    await pause(clock, RECONNECT_CHECK_MS);
  }
}

/**
 * The reasons for an unfinished drain that involve no request in flight. For a service's last endpoint, waiting cannot
 * clear these reasons.
 */
const IDLE_REASONS: ReadonlySet<string> = new Set(["last-endpoint", "not-settled"]);

/** Whether to stop waiting: the drain is safe, or the instance is the last endpoint and has no requests. */
export function isDrainOver(report: DrainReport): boolean {
  if (report.outcome === "safe") return true;
  return isLastInstance(report) && report.pending.every(({ reason }) => IDLE_REASONS.has(reason));
}

/** Returns how much longer a drain needs if only clients with cached lists delay it, and otherwise 0. */
export function listWaitMsOf({ outcome, pending }: DrainReport): number {
  const isTimed = pending.every(({ remainingMs }) => remainingMs !== undefined);
  return outcome !== "safe" && isTimed ? cachedForMs(pending) : 0;
}

function cachedForMs(pending: DrainReport["pending"]): number {
  return Math.max(0, ...pending.map(({ remainingMs = 0 }) => remainingMs));
}
