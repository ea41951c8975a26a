/** Messages between the register bench and its client processes. */

/** `unary` calls RegistryService/Register, `attach` sends batches over sessions. */
export type LoadKind = "unary" | "attach";

/** Instances `first` up to `first + count`. */
export interface Work {
  readonly kind: LoadKind;
  /** `HOST:PORT` of the server. */
  readonly address: string;
  readonly first: number;
  readonly count: number;
  readonly generation: number;
  /** Registrations in one message of a session. */
  readonly batch: number;
  /** Number of sessions, or of parallel calls. */
  readonly parallel: number;
}

export type RegisterCommand =
  /** Encodes the requests before the measurement. */
  | { readonly id: number; readonly type: "prepare"; readonly work: Work }
  /** Sends the prepared requests. */
  | { readonly id: number; readonly type: "run" }
  /** Sends heartbeats on every session for `ms`, with one outstanding at a time. */
  | { readonly id: number; readonly type: "beat"; readonly address: string; readonly ms: number };

/** Times on the machine's monotonic clock, which all processes share. Milliseconds. */
export interface Span {
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  /** Answered registrations or heartbeats. */
  readonly count: number;
}

export interface RegisterAnswer {
  readonly id: number;
  readonly error?: string;
  readonly span?: Span;
}

export const REGISTER_PATH = "/weir.v1.RegistryService/Register";
export const ATTACH_PATH = "/weir.v1.RegistryService/Attach";

/** A serializer for messages that are bytes already. */
export function identity(bytes: Buffer): Buffer {
  return bytes;
}
