import type { AttemptLimits } from "../exchange.ts";
import type { ConnectionPermits, PermitHolder } from "../relay/connection-permits.ts";

const NO_PERMIT_NEEDED = (): void => undefined;

/** Gets a pool's permits under the connection limit that an agent's processes share. No limit without workers. */
export class PoolPermits {
  /** Whether the last request for a permit was not granted at once. */
  isLacking = false;
  readonly #shared: ConnectionPermits | undefined;
  readonly #key: string;
  readonly #holder: PermitHolder;

  constructor(shared: ConnectionPermits | undefined, key: string, holder: PermitHolder) {
    this.#shared = shared;
    this.#key = key;
    this.#holder = holder;
  }

  /** Requests a permit; see `ConnectionPermits.take`. @param reserved connections per process that need no permit */
  take(
    { poolSharers = 1, maxConnectionsPerEndpoint }: AttemptLimits,
    reserved = 0,
  ): (() => void) | undefined {
    if (poolSharers === 1 || this.#shared === undefined) return NO_PERMIT_NEEDED;
    const limit = maxConnectionsPerEndpoint - reserved * poolSharers;
    const release = limit > 0 ? this.#shared.take(this.#key, limit, this.#holder) : undefined;
    this.isLacking = release === undefined;
    return release;
  }

  /** Whether to give up a connection for another process. See `ConnectionPermits.mustYield`. */
  mustYield(isNeeded: boolean): boolean {
    return this.#shared?.mustYield(this.#key, isNeeded) === true;
  }
}
