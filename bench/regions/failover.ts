import { setTimeout as delay } from "node:timers/promises";
import type { Caller } from "../../test/e2e/regions/callers.ts";
import type { Flow } from "../../test/e2e/regions/history.ts";
import { ROUND_TRIP_MS } from "../../test/e2e/regions/network.ts";
import { PROTOCOLS, SHARED_SERVICES } from "../../test/e2e/regions/topology.ts";

const PAUSE_MS = 100;

const SILENT_MS = 10_000;

/** A new connection and its first request take up to four round trips. */
const NEW_CONNECTION_MS = 4 * ROUND_TRIP_MS;

/** Below the shortest wait for a silent instance, which is a quarter of the connect timeout. */
const MARGIN_MS = 2 * ROUND_TRIP_MS;

interface Timing {
  readonly startMs: number;
  tookMs: number;
  region?: string | undefined;
}

interface Sample {
  readonly request: Timing;
  /** A simultaneous request that names the import. It shares the machine's delays, but never tries a local instance. */
  readonly control: Timing | undefined;
}

function send(caller: Caller, flow: Flow): Timing {
  const timing: Timing = { startMs: performance.now(), tookMs: Number.POSITIVE_INFINITY };
  void caller
    .send(flow, { id: 0, holdMs: 0 })
    .then(({ answer }) =>
      Object.assign(timing, { tookMs: performance.now() - timing.startMs, region: answer?.region }),
    );
  return timing;
}

function isPrompt(request: Timing, control?: Timing): boolean {
  const usualMs = Math.max(NEW_CONNECTION_MS, control?.region === "us" ? control.tookMs : 0);
  return request.region === "us" && request.tookMs <= usualMs + MARGIN_MS;
}

/**
 * Silences the caller's local instances under load.
 * @returns by service, the time until the first response after which the other region serves every request promptly
 */
export async function measureFailover(
  caller: Caller,
  say: (line: string) => void,
): Promise<number[]> {
  const { name, environment } = caller.region;
  const flows = SHARED_SERVICES.flatMap((service) =>
    caller.flows.filter((flow) => flow.service === service && flow.to === undefined),
  );
  // A control for HTTP or gRPC would open pooled connections before the failover needs them.
  const controls = flows.map(({ service }) =>
    caller.flows.find(
      (one) => one.service === service && one.to === "us" && PROTOCOLS[service] === "tcp",
    ),
  );
  const load = async (forMs: number) => {
    const samples = flows.map((): Sample[] => []);
    for (
      const fromMs = performance.now();
      performance.now() - fromMs < forMs;
      await delay(PAUSE_MS)
    ) {
      for (const [i, flow] of flows.entries()) {
        const control = controls[i];
        samples[i]?.push({
          request: send(caller, flow),
          control: control && send(caller, control),
        });
      }
    }
    await delay(2 * (NEW_CONNECTION_MS + MARGIN_MS));
    return samples;
  };
  if ((await load(2_000)).flat().some(({ request }) => request.region !== name))
    throw new Error("the local instances did not serve all requests before the fault");
  const silencedAtMs = performance.now();
  environment.network.silenceInstances(name);
  return (await load(SILENT_MS)).map((samples, i) => {
    const lastBad = samples.findLastIndex(({ request, control }) => !isPrompt(request, control));
    for (const { request, control } of samples.slice(Math.max(0, lastBad))) {
      if (isPrompt(request)) continue;
      const atMs = Math.round(request.startMs - silencedAtMs);
      const compared = control ? `, and its control ${Math.round(control.tookMs)} ms` : "";
      say(
        `${flows[i]?.service}: the request at ${atMs} ms to ${request.region ?? "no region"} took ${Math.round(request.tookMs)} ms${compared}`,
      );
    }
    const first = samples[lastBad + 1]?.request;
    if (first === undefined)
      throw new Error(`requests still failed or waited after ${SILENT_MS} ms`);
    return Math.round(first.startMs + first.tookMs - silencedAtMs);
  });
}
