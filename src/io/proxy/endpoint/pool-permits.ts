import type { ConnectionPermits, PermitHolder } from "../../../ports/connection-permits.ts";
import type { AttemptLimits } from "../../../ports/exchange.ts";

const NO_PERMIT_NEEDED = (): void => undefined;

/** One pool's part in a connection limit that the processes of an agent share. Without workers, it permits everything. */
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

  /** See `ConnectionPermits.take`. */
  take({ isLimitShared, maxConnectionsPerEndpoint }: AttemptLimits): (() => void) | undefined {
    const release =
      isLimitShared === true && this.#shared !== undefined
        ? this.#shared.take(this.#key, maxConnectionsPerEndpoint, this.#holder)
        : NO_PERMIT_NEEDED;
    this.isLacking = release === undefined;
    return release;
  }

  /** See `ConnectionPermits.mustYield`. */
  mustYield(isNeeded: boolean): boolean {
    return this.#shared?.mustYield(this.#key, isNeeded) === true;
  }
}
