/** A harmless condition disturbs a primary that has not failed. Its backup is read-only, so moving traffic fails writes. */
import type { Random } from "../../../../src/shared/core/random.ts";
import type { SendRequest } from "../../../support/proxy/request-senders.ts";
import type { Stage } from "../../harness/stage.ts";
import type { ServiceClient, ServiceUnderTest } from "../callers.ts";
import type { CallerKind, CallerProtocol } from "../scenarios.ts";

/** Client timeouts. A patient client outlasts Weir's request timeout, and an impatient one gives up during a pause. */
export const PATIENCE_MS = { patient: 20_000, impatient: 2_000 } as const;

export interface HarmlessCondition {
  readonly name: string;
  /** The callers to which the condition applies. */
  readonly callers: readonly (readonly [CallerKind, CallerProtocol])[];
  readonly patienceMs: number;
  /** Whether the small run includes it. That requires no system package, and no dependence on the machine's speed. */
  readonly isInSmallRun?: boolean;
  start(setting: ConditionSetting): Promise<DisturbedService>;
}

export interface ConditionSetting {
  readonly stage: Stage;
  readonly service: string;
  readonly protocol: CallerProtocol;
  readonly random: Random;
}

export interface DisturbedService {
  readonly instances: ServiceUnderTest["instances"];
  /** Sends the measured load directly to the primary. */
  readonly baseline: SendRequest;
  /** Creates a client that sends the same load through Weir. */
  loadThrough(weir: ServiceClient): SendRequest;
  /** Causes the condition once. The requests that cause it are not measured. */
  disturb(weir: ServiceClient): Promise<unknown>;
}

/** Draws a whole number. Both limits are included. */
export function between(random: Random, lowest: number, highest: number): number {
  return lowest + Math.floor(random() * (highest - lowest + 1));
}

/** Sends enough requests at once to eject one of several equal instances, also in each of two workers. */
export function sendVolley(random: Random, send: () => Promise<unknown>): Promise<unknown> {
  return Promise.all(Array.from({ length: between(random, 12, 20) }, () => send()));
}
