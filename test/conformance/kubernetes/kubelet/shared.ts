import { setTimeout as delay } from "node:timers/promises";
import { type Api, ApiError, RETRY_MS } from "../api.ts";
import type { KubeletSettings } from "./files.ts";
import type { DataObject } from "./objects.ts";

/** The fake kubelet's state that all pods share. */
export interface Node extends KubeletSettings {
  readonly api: Api;
  readonly secrets: ReadonlyMap<string, DataObject>;
  readonly configMaps: ReadonlyMap<string, DataObject>;
}

/** The HTTP statuses that mean the object was deleted or replaced, so a retry is pointless. */
const FINAL_STATUSES = [404, 409, 422];

export function log(line: string): void {
  process.stderr.write(`${new Date().toISOString()} ${line}\n`);
}

/** Retries a write until it succeeds or the API server rejects it permanently. */
export async function retryApiWrite(write: () => Promise<unknown>): Promise<void> {
  for (;;) {
    try {
      await write();
      return;
    } catch (error) {
      log(String(error));
      if (error instanceof ApiError && FINAL_STATUSES.includes(error.status)) return;
      await delay(RETRY_MS);
    }
  }
}

/** Sleeps for `ms`, or until `signal` aborts. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await delay(ms, undefined, { signal }).catch(() => undefined);
}
