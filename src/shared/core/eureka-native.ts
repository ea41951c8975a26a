export const EUREKA_PREFIX = "eureka:";

/**
 * Whether the instance is a Eureka client, which may send heartbeats to any replica. If its owner dies and no heartbeat
 * arrives elsewhere, the lease expires even though the instance's port is open.
 */
export function renewsAtAnyReplica({ native }: { readonly native?: string | undefined }): boolean {
  return native?.startsWith(EUREKA_PREFIX) === true;
}
