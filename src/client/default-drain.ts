import { isContainerMain } from "../shared/process/container-main.ts";

/** Longer than a typical request, and shorter than the 30 s that Kubernetes allows for a stop. */
export const DEFAULT_DRAIN_DEADLINE_MS = 20_000;

/** Covers the longest default cache time, which is that of a Eureka migration. The systemd units allow for it. */
export const MAX_LIST_WAIT_MS = 120_000;

/** Docker kills a process after 10 s, and the application still has to stop. */
const DOCKER_LIST_WAIT_MS = 7_500;

/**
 * Returns how long a drain without a given deadline may wait for clients with cached lists. A process in a container or pod
 * cannot read its grace period, so it assumes the default one.
 */
export function defaultListWaitMs(
  env: Readonly<Record<string, string | undefined>>,
  isStoppedByDocker: boolean = isContainerMain(),
): number {
  if (isStoppedByDocker) return DOCKER_LIST_WAIT_MS;
  return env["KUBERNETES_SERVICE_HOST"] === undefined
    ? MAX_LIST_WAIT_MS
    : DEFAULT_DRAIN_DEADLINE_MS;
}

/** A person at a terminal has usually stopped the control plane too, and does not want to wait for its return. */
export function defaultMaxOutageMs(): number | undefined {
  return process.stderr.isTTY ? 3_000 : undefined;
}
