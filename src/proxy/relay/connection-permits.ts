export interface PermitHolder {
  /** Called when a permit becomes available. The pool should call `take` again if a request is still waiting. */
  permitted(): void;
  /** Called when another process needs a permit. The pool should close connections while `mustYield` is true. */
  reclaim(): void;
}

/** Enforces one connection limit across an agent's processes. A single process may use the whole limit. */
export interface ConnectionPermits {
  /**
   * @param key identifies the pool in all processes
   * @returns an idempotent function that releases the permit, or `undefined` if the holder must wait for `permitted`
   */
  take(key: string, limit: number, holder: PermitHolder): (() => void) | undefined;
  /**
   * Whether to close a connection so that another process gets its permit.
   * @param isNeeded whether this process has requests waiting for the connection
   */
  mustYield(key: string, isNeeded: boolean): boolean;
}
