/** Requests at random times that do not wait for each other (open loop), through several balancers. */
import { setTimeout as delay } from "node:timers/promises";
import { Agent, request } from "undici";
import { newFastRandom } from "../../src/shared/core/fast-random.ts";
import { drawExponential, drawLogNormal } from "../../test/support/determinism/random-times.ts";
import { DEMAND } from "./real-protocol.ts";

const MEAN_DEMAND_MS = 40;

/** Three quarters of what the ten servers can do. */
const PER_SECOND = 650;

/**
 * @param seed the same one gives the same requests, whichever balancer gets them
 * @returns milliseconds from the time at which each request was due to the end of its answer
 */
export async function openLoop(
  ports: readonly number[],
  seed: number,
  durationMs: number,
): Promise<number[]> {
  const random = newFastRandom(seed);
  const dispatcher = new Agent({ connections: null, pipelining: 1 });
  const latencies: Promise<number>[] = [];
  const startedAt = performance.now();
  for (let dueMs = 0; dueMs < durationMs; dueMs += drawExponential(random, 1_000 / PER_SECOND)) {
    const port = ports[Math.floor(random() * ports.length)] ?? 0;
    const demandMs = drawLogNormal(random, MEAN_DEMAND_MS);
    const waitMs = startedAt + dueMs - performance.now();
    if (waitMs > 0) await delay(waitMs);
    latencies.push(one(port, demandMs, dispatcher, startedAt + dueMs));
  }
  const measured = await Promise.all(latencies);
  await dispatcher.close();
  return measured;
}

async function one(port: number, ms: number, dispatcher: Agent, dueAt: number): Promise<number> {
  const headers = { host: HOST, [DEMAND]: ms.toFixed(1) };
  const { statusCode, body } = await request(`http://127.0.0.1:${port}/`, { headers, dispatcher });
  await body.dump();
  if (statusCode !== 200) throw new Error(`a request got ${statusCode}`);
  return performance.now() - dueAt;
}

/** The agents' only service. */
const HOST = "orders.weir";
