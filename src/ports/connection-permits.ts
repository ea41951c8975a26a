/** A pool that opens connections to one endpoint. */
export interface PermitHolder {
  /** A permit has arrived. Call `take` again, if a request still waits. */
  permitted(): void;
  /** Another process waits for a permit. Close the connections that `mustYield` asks for. */
  reclaim(): void;
}

/** Keeps the processes of one agent within a common connection limit, of which each may use all. */
export interface ConnectionPermits {
  /**
   * @param key identifies the pool in all processes
   * @returns a function that returns the permit and may be called again, or `undefined` if the holder must wait for `permitted`
   */
  take(key: string, limit: number, holder: PermitHolder): (() => void) | undefined;
  /** Whether to close a connection for another process. @param isNeeded this process has requests for the connection */
  mustYield(key: string, isNeeded: boolean): boolean;
}
