import type { ServiceKey } from "../../core/model/names.ts";
import { outcomeOfStatus } from "../../core/resilience/outcome.ts";
import type { ReasonFlag } from "../../ports/exchange.ts";

/** How a request ended. */
export interface AccessRecord {
  /** Whether it came from another machine, for an instance of this one. */
  readonly isInbound: boolean;
  readonly method: string;
  readonly host: string;
  /** Shown without its query: queries hold secrets. */
  readonly path: string;
  /** `undefined` when no route matched. */
  readonly service: ServiceKey | undefined;
  /** The last endpoint's id; `undefined` when none was picked. */
  readonly endpoint: string | undefined;
  /** Of the client's response; 0 when the client left before it. */
  readonly status: number;
  readonly bytes: number;
  readonly durationMs: number;
  readonly attempts: number;
  /** Why no response was relayed; `undefined` when one was. */
  readonly reason: ReasonFlag | undefined;
  /** The client's header; `""` without one. */
  readonly traceparent: string;
}

/** Added to the flags of a request that was tried more than once. */
const RETRIED = "RX";

/** Separated by commas; `""` without any. */
export function flagsOf({ reason, attempts }: AccessRecord): string {
  const flags = reason === undefined ? [] : [reason as string];
  if (attempts > 1) flags.push(RETRIED);
  return flags.join(",");
}

/** Whether a request ended with a flag or a 5xx status. */
export function hasFailed(status: number, reason: ReasonFlag | undefined): boolean {
  return reason !== undefined || outcomeOfStatus(status) === "failure";
}
