import { execFile } from "node:child_process";
import { mkdtempSync, readdirSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { PostgresServers } from "../../test/support/third-party/postgres.ts";
import {
  CONNECTIONS,
  percentilesOf,
  ROUND_TIMEOUT_MS,
  type Work,
  type Workload,
} from "./workload.ts";

/** Prepared, read-only transactions, which leave most of the machine to the proxies. */
export async function startPgbench(isQuick: boolean): Promise<Workload> {
  const copies = await PostgresServers.create();
  const server = await copies.start("bench");
  const run = (port: number): Promise<Work> => pgbench(copies.pgbench, port, isQuick ? 1 : 2);
  return { port: server.port, run, stop: () => copies.remove() };
}

async function pgbench(program: string, port: number, seconds: number): Promise<Work> {
  const cwd = mkdtempSync(join(tmpdir(), "weir-bench-pgbench-"));
  try {
    const database = `postgresql://postgres@127.0.0.1:${port}/postgres?sslmode=disable`;
    const load = ["--select-only", "--protocol=prepared", `--client=${CONNECTIONS}`];
    const args = [...load, `--time=${seconds}`, "--no-vacuum", "--log", database];
    await promisify(execFile)(program, args, { cwd, timeout: ROUND_TIMEOUT_MS });
    const lines = readdirSync(cwd).flatMap(
      (name) => readFileSync(join(cwd, name), "utf8").match(/.+/g) ?? [],
    );
    // The third column is the transaction's latency in microseconds.
    const timesMs = lines.map((line) => Number(line.split(" ")[2]) / 1_000);
    return { units: lines.length, ...percentilesOf(timesMs) };
  } finally {
    rmSync(cwd, { recursive: true, force: true });
  }
}
