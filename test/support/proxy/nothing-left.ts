import { expect } from "vitest";
import type { TestProxy } from "./proxy.ts";

/** Waits until a proxy has forgotten every request and connection of its clients. */
export async function nothingIsLeft({ path, pools, service }: TestProxy): Promise<void> {
  await expect.poll(() => path.inFlight).toBe(0);
  await expect.poll(() => pools.tcp.size).toBe(0);
  expect(service.stats.inFlight).toBe(0);
}
