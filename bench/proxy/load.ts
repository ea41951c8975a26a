/** One round of load on one proxy, and its cost. */
import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { type Load, wrkArguments } from "./loads.ts";
import type { Round } from "./rounds.ts";
import { proxyCpuMs, type RunningProxy } from "./subject.ts";

export const ROUND_SECONDS = 2;

/** @throws Error when a request failed, or wrk is missing. */
export async function loadRound(
  proxy: RunningProxy,
  load: Load,
  seconds = ROUND_SECONDS,
): Promise<Round> {
  const before = proxyCpuMs(proxy);
  const output = await wrk(wrkArguments(load, proxy.address), seconds);
  const spent = proxyCpuMs(proxy) - before;
  if (/Non-2xx|Socket errors/.test(output)) throw new Error(`requests failed:\n${output}`);
  const requests = Number(/(\d+) requests in/.exec(output)?.[1]);
  return {
    requestsPerSecond: Number(/Requests\/sec:\s+([\d.]+)/.exec(output)?.[1]),
    p50Ms: milliseconds(/^\s+50%\s+(\S+)$/m.exec(output)?.[1]),
    p99Ms: milliseconds(/^\s+99%\s+(\S+)$/m.exec(output)?.[1]),
    cpuUs: (spent / requests) * 1_000,
  };
}

async function wrk(load: readonly string[], seconds: number): Promise<string> {
  const args = [`-d${seconds}s`, "--latency"];
  try {
    return (await promisify(execFile)("wrk", [...args, ...load])).stdout;
  } catch (cause) {
    throw new Error("wrk did not run; is it installed? try: apt-get install wrk", { cause });
  }
}

/** wrk writes `850.00us`, `1.25ms` or `1.02s`. */
function milliseconds(text = ""): number {
  const value = Number.parseFloat(text);
  if (text.endsWith("us")) return value / 1_000;
  return text.endsWith("ms") ? value : value * 1_000;
}
