/** What the run tells its application processes, and what they report. */

export type Protocol = "http1" | "grpc" | "tcp";

/**
 * `Browse` calls the service's dependencies. The other methods call nothing, so a cycle of services ends at a `Lookup`.
 * `Pay` is rare, `Missing` asks for something that does not exist, and `Follow` is a stream.
 */
export type Method = "Browse" | "Lookup" | "Pay" | "Missing" | "Follow";

/** A call through the local agent's port `agentPort`. */
export interface Call {
  readonly service: string;
  readonly protocol: Protocol;
  readonly method: Method;
  readonly agentPort: number;
  readonly timeoutMs: number;
}

/** A defect in an instance's own code. */
export interface Defect {
  /** Default: all methods. */
  readonly method?: Method;
  readonly failingShare?: number;
  readonly delayMs?: number;
}

export interface InstanceOrder {
  readonly id: string;
  readonly service: string;
  readonly protocol: Protocol;
  readonly port: number;
  /** Each dependency is called by its `share` of the `Browse` requests, which fail if the call fails. */
  readonly dependencies: readonly (Call & { readonly share: number })[];
  readonly defect: Defect | undefined;
}

/** The complete state that a process should have. */
export interface Order {
  readonly instances: readonly InstanceOrder[];
  readonly loads: readonly (Call & { readonly perSecond: number })[];
}

/** One call as its caller saw it. With `spoiled`, an instance reports an attempt that its defect has failed. */
export interface CallRecord {
  readonly service: string;
  readonly method: Method;
  readonly result: "ok" | "not-found" | "failed" | "spoiled";
  /** The machine of the process that made the record. */
  readonly machine: string;
  /** The instance that responded. It is empty if none did. */
  readonly instance: string;
  readonly tookMs: number;
  /** The part of `tookMs` that the responding instance did not spend on the call. */
  readonly transitMs: number;
}

export interface Report {
  readonly pid: number;
  /** The records since the previous report. */
  readonly records: readonly CallRecord[];
}

export const INSTANCE_HEADER = "x-instance";
export const WORK_HEADER = "x-work-ms";

export function pathOf(
  { service, protocol }: Pick<Call, "service" | "protocol">,
  method: Method,
): string {
  if (protocol !== "grpc") return `/${service}/${method.toLowerCase()}`;
  return `/shop.${service.charAt(0).toUpperCase()}${service.slice(1)}/${method}`;
}

/** A gRPC frame with an empty message. */
export const EMPTY_MESSAGE: Buffer = Buffer.alloc(5);
