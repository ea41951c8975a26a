import { setTimeout as delay } from "node:timers/promises";
import type { Caller } from "../../test/e2e/regions/callers.ts";
import { ROUND_TRIP_MS } from "../../test/e2e/regions/network.ts";
import { SHARED_SERVICES } from "../../test/e2e/regions/topology.ts";

const PAUSE_MS = 100;

const SILENT_MS = 10_000;

/** A new connection and its first request take up to four round trips. A slower request has waited for something else. */
const PROMPT_MS = 6 * ROUND_TRIP_MS;

/**
 * Silences the caller's local instances under load.
 * @returns by service, the time until the first response after which the other region serves every request promptly
 */
export async function measureFailover(caller: Caller): Promise<number[]> {
  const { name, environment } = caller.region;
  const flows = SHARED_SERVICES.flatMap((service) =>
    caller.flows.filter((flow) => flow.service === service && flow.to === undefined),
  );
  const load = async (forMs: number) => {
    const requests = flows.map(
      (): { startMs: number; endMs: number; region?: string | undefined }[] => [],
    );
    for (
      const fromMs = performance.now();
      performance.now() - fromMs < forMs;
      await delay(PAUSE_MS)
    ) {
      for (const [i, flow] of flows.entries()) {
        const request = { startMs: performance.now(), endMs: Number.POSITIVE_INFINITY };
        requests[i]?.push(request);
        void caller
          .send(flow, { id: 0, holdMs: 0 })
          .then(({ answer }) =>
            Object.assign(request, { endMs: performance.now(), region: answer?.region }),
          );
      }
    }
    await delay(PROMPT_MS);
    return requests;
  };
  if ((await load(2_000)).flat().some(({ region }) => region !== name))
    throw new Error("the local instances did not serve all requests before the fault");
  const silencedAtMs = performance.now();
  environment.network.silenceInstances(name);
  return (await load(SILENT_MS)).map((requests) => {
    const lastBad = requests.findLastIndex(
      ({ startMs, endMs, region }) => region !== "us" || endMs - startMs > PROMPT_MS,
    );
    const first = requests[lastBad + 1];
    if (first === undefined)
      throw new Error(`requests still failed or waited after ${SILENT_MS} ms`);
    return Math.round(first.endMs - silencedAtMs);
  });
}
