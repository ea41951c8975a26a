import { setTimeout as delay } from "node:timers/promises";
import { API_RETRY_MS, KubernetesApiError, type TestKubernetesApi } from "../api.ts";
import type { KubeletSettings } from "./files.ts";
import type { SecretOrConfigMap } from "./objects.ts";

/** The fake kubelet's state that all pods share. */
export interface FakeNodeState extends KubeletSettings {
  readonly api: TestKubernetesApi;
  readonly secrets: ReadonlyMap<string, SecretOrConfigMap>;
  readonly configMaps: ReadonlyMap<string, SecretOrConfigMap>;
}

/** The HTTP statuses that mean the object was deleted or replaced, so a retry is pointless. */
const FINAL_STATUSES = [404, 409, 422];

export function logToStderr(line: string): void {
  process.stderr.write(`${new Date().toISOString()} ${line}\n`);
}

/** Retries a write until it succeeds or the API server rejects it permanently. */
export async function retryApiWrite(write: () => Promise<unknown>): Promise<void> {
  for (;;) {
    try {
      await write();
      return;
    } catch (error) {
      logToStderr(String(error));
      if (error instanceof KubernetesApiError && FINAL_STATUSES.includes(error.status)) return;
      await delay(API_RETRY_MS);
    }
  }
}

/** Sleeps for `ms`, or until `signal` aborts. */
export async function sleepUnlessAborted(ms: number, signal: AbortSignal): Promise<void> {
  await delay(ms, undefined, { signal }).catch(() => undefined);
}
