import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { startRedis } from "../../test/support/third-party/redis.ts";
import { CONNECTIONS, ROUND_TIMEOUT_MS, type Work, type Workload } from "./workload.ts";

/** SET commands without pipelining, so that each command is one round trip. */
export async function startRedisBenchmark(isQuick: boolean): Promise<Workload> {
  return { ...(await startRedis()), run: (port) => redisBenchmark(port, isQuick ? 2_000 : 15_000) };
}

async function redisBenchmark(port: number, units: number): Promise<Work> {
  const load = ["-t", "set", "-d", "100", "-c", `${CONNECTIONS}`, "-n", `${units}`];
  const args = ["-h", "127.0.0.1", "-p", `${port}`, ...load, "--csv"];
  const { stdout } = await promisify(execFile)("redis-benchmark", args, {
    timeout: ROUND_TIMEOUT_MS,
  });
  const [titles = [], values = []] = stdout
    .replaceAll('"', "")
    .split("\n")
    .map((line) => line.split(","));
  const column = (title: string): number => {
    const value = values[titles.indexOf(title)];
    if (value === undefined) throw new Error(`redis-benchmark did not report ${title}:\n${stdout}`);
    return Number(value);
  };
  return { units, p50Ms: column("p50_latency_ms"), p99Ms: column("p99_latency_ms") };
}
