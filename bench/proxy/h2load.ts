/** One round of h2load on one proxy. */
import { execFile } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import type { Round } from "./rounds.ts";
import { HOST, proxyCpuMs, type RunningProxy } from "./subject.ts";

/** Typical for a busy program, with several requests at once on each connection. */
export const CONNECTIONS = 16;
export const STREAMS = 8;

export const ROUND_SECONDS = 2;

/** @throws Error after a failed request or without h2load. */
export async function h2loadRound(
  proxy: Pick<RunningProxy, "address" | "pid" | "secondPid">,
  { connections, streams }: { readonly connections: number; readonly streams: number },
): Promise<Round> {
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-h2load-"));
  try {
    const log = join(folder, "log");
    const before = proxyCpuMs(proxy);
    const shape = [`-c${connections}`, `-m${streams}`];
    const output = await h2load([
      `-D${ROUND_SECONDS}`,
      ...shape,
      `--log-file=${log}`,
      `http://${proxy.address}/`,
    ]);
    const spent = proxyCpuMs(proxy) - before;
    const answers = readFileSync(log, "utf8").trimEnd().split("\n");
    if (!output.includes(" 0 failed, 0 errored, 0 timeout") || !answers.every(isGood))
      throw new Error(`requests failed:\n${output}`);
    return roundOf(answers, spent);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Runs h2load, and returns its summary. */
export async function h2load(load: readonly string[], host = HOST): Promise<string> {
  try {
    const all = ["-H", `:authority: ${host}`, ...load];
    return (await promisify(execFile)("h2load", all)).stdout;
  } catch (cause) {
    throw new Error("h2load did not run; is it installed? try: apt-get install nghttp2-client", {
      cause,
    });
  }
}

/** A line has a request's start, status and microseconds, separated by tabs. */
function isGood(line: string): boolean {
  return line.includes("\t200\t");
}

/** Computes percentiles, which h2load does not report. */
function roundOf(answers: readonly string[], spentMs: number): Round {
  const sortedUs = Float64Array.from(answers, (line) =>
    Number(line.slice(line.lastIndexOf("\t"))),
  ).sort();
  const msAt = (share: number): number =>
    (sortedUs[Math.floor(sortedUs.length * share)] ?? 0) / 1e3;
  return {
    requestsPerSecond: answers.length / ROUND_SECONDS,
    p50Ms: msAt(0.5),
    p99Ms: msAt(0.99),
    cpuUs: (spentMs / answers.length) * 1_000,
  };
}
