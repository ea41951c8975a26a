import type { MeshErrorCode } from "../core/mesh-error.ts";

/** How to bind a port. By default, binding a port that is in use is an error. */
export interface BindOptions {
  /**
   * Whether to share the port with the process that holds it. `undefined` means that `--take-over` cannot help, so
   * errors do not suggest the flag.
   */
  readonly takeOver?: boolean | undefined;
  /** Whether to share the port with another listener of this process, which gets the connections until it stops. */
  readonly inherits?: boolean;
  /** Whether to use any free port if the configured port is in use. */
  readonly mayMove?: boolean;
  /** Accepted connections wait for this promise, so that a prepared listener serves nothing before its configuration applies. */
  readonly serveAfter?: Promise<void>;
  /** The setting to name in error messages, instead of the listener's usual flag. */
  readonly flag?: string;
  readonly errorCode?: MeshErrorCode;
}

export interface OpenListener {
  /** `host:port`, with the port that was bound. */
  readonly address: string;
  /**
   * Stops accepting connections immediately, and resolves when all connections are closed.
   * @param graceMs closes the remaining connections after this time
   * @param idleGraceMs closes idle HTTP connections after this time
   */
  stop(graceMs: number, idleGraceMs?: number): Promise<void>;
  /** Asks HTTP callers without an identity to reconnect, but keeps serving them. */
  drainPlainCallers?(): void;
}

export interface ListenerSpec {
  /** Identifies what the listener serves. A reload keeps a listener whose key and address have not changed. */
  readonly key: string;
  /** `host:port`; port 0 lets the system choose. */
  readonly address: string;
  readonly mayMove?: boolean;
  /** For an inbound listener: the service whose callers connect to it. */
  readonly inboundOf?: string;
  /** @throws MeshError if the address cannot be bound */
  open(address: string, bind: BindOptions): Promise<OpenListener>;
}
