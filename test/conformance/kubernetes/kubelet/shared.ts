import { setTimeout as delay } from "node:timers/promises";
import { type Api, ApiError, RETRY_MS } from "../api.ts";
import type { KubeletSettings } from "./files.ts";
import type { DataObject } from "./objects.ts";

/** What all pods share. */
export interface Node extends KubeletSettings {
  readonly api: Api;
  readonly secrets: ReadonlyMap<string, DataObject>;
  readonly configMaps: ReadonlyMap<string, DataObject>;
}

/** Statuses which say that the object is gone, or has been replaced. */
const FINAL_STATUSES = [404, 409, 422];

/** Writes a line to the stand-in's log. */
export function log(line: string): void {
  process.stderr.write(`${new Date().toISOString()} ${line}\n`);
}

/** Repeats a write until the API server has decided on it. */
export async function persist(write: () => Promise<unknown>): Promise<void> {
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

/** Waits, but not beyond `signal`. */
export async function pause(ms: number, signal: AbortSignal): Promise<void> {
  await delay(ms, undefined, { signal }).catch(() => undefined);
}
