/** Begins the `native` of an instance that a client of Eureka registered. */
export const EUREKA_PREFIX = "eureka:";

/**
 * Eureka's clients send their heartbeats to whichever replica responds. So when none came since the instance's replica
 * died, its lease is over, even if its port is open.
 */
export function renewsAnywhere({ native }: { readonly native?: string | undefined }): boolean {
  return native?.startsWith(EUREKA_PREFIX) === true;
}
