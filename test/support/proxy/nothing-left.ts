import { expect } from "vitest";
import { waitUntil } from "../harness/wait-until.ts";
import type { TestProxy } from "./proxy.ts";

/** Waits until a proxy has no requests in flight and no open TCP relays. */
export async function waitUntilProxyIdle({ path, pools, service }: TestProxy): Promise<void> {
  await waitUntil(() => expect(path.inFlight).toBe(0));
  await waitUntil(() => expect(pools.tcp.size).toBe(0));
  expect(service.stats.inFlight).toBe(0);
}
