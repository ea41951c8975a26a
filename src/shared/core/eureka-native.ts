export const EUREKA_PREFIX = "eureka:";

/**
 * Whether the instance is a Eureka client, which sends heartbeats to any replica. If no heartbeat has arrived since its
 * replica died, its lease has expired, even if its port is open.
 */
export function renewsAnywhere({ native }: { readonly native?: string | undefined }): boolean {
  return native?.startsWith(EUREKA_PREFIX) === true;
}
