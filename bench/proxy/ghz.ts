/** One round of unary gRPC calls from ghz on one proxy. */
import { execFile } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { goProgram } from "../go-program.ts";
import { cpuMs } from "../processes.ts";
import { BODY_BYTES } from "./backends.ts";
import { CONNECTIONS, ROUND_SECONDS, STREAMS } from "./h2load.ts";
import type { Round } from "./rounds.ts";
import { HOST, type RunningProxy } from "./subject.ts";

const SOURCE = "github.com/bojand/ghz/cmd/ghz";
const VERSION = "v0.121.0";

/** The part of gRPC's `grpc/testing/test.proto` that ghz needs, which ignores the answers' content. */
const PROTO = `
syntax = "proto3";
package grpc.testing;
message SimpleRequest { int32 response_size = 2; }
message SimpleResponse {}
service TestService { rpc UnaryCall(SimpleRequest) returns (SimpleResponse); }
`;

/** ghz replaces `.UUID` and `.TimestampUnixNano` in each call. */
const VARIED_METADATA = {
  traceparent: "00-{{printf `%032x-%016[1]x` .TimestampUnixNano}}-01",
  "x-request-id": "{{.UUID}}",
  authorization: `Bearer ${"{{.UUID}}".repeat(4)}`,
};

/** The used part of ghz's report. Durations are nanoseconds. */
interface Report {
  readonly count: number;
  readonly rps: number;
  readonly statusCodeDistribution: Readonly<Record<string, number>>;
  readonly latencyDistribution: readonly { percentage: number; latency: number }[];
}

/** ghz reports each call, with some 150 bytes. */
const MAX_REPORT_BYTES = 2 ** 28;

/** @throws Error when a call failed, or when ghz cannot be built. */
export async function ghzRound(proxy: RunningProxy, seconds = ROUND_SECONDS): Promise<Round> {
  const before = cpuMs(proxy.pid);
  const report = await ghz(proxy.address, seconds);
  const spent = cpuMs(proxy.pid) - before;
  const { count, rps, statusCodeDistribution, latencyDistribution } = report;
  if (statusCodeDistribution["OK"] !== count)
    throw new Error(`calls failed: ${JSON.stringify(statusCodeDistribution)}`);
  const msAt = (wanted: number): number =>
    (latencyDistribution.find(({ percentage }) => percentage === wanted)?.latency ?? 0) / 1e6;
  return {
    requestsPerSecond: rps,
    p50Ms: msAt(50),
    p99Ms: msAt(99),
    cpuUs: (spent / count) * 1_000,
  };
}

async function ghz(address: string, seconds: number): Promise<Report> {
  const binary = await goProgram(SOURCE, VERSION);
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-ghz-"));
  const proto = join(folder, "test.proto");
  writeFileSync(proto, PROTO);
  const args = ["--insecure", "--authority", HOST, "--format", "json", "--proto", proto];
  args.push("--call", "grpc.testing.TestService/UnaryCall");
  args.push("--data", JSON.stringify({ response_size: BODY_BYTES }));
  args.push("--disable-template-functions", "--metadata", JSON.stringify(VARIED_METADATA));
  args.push("--connections", String(CONNECTIONS), "--concurrency", String(CONNECTIONS * STREAMS));
  // `wait` lets open calls finish at the end.
  args.push("--duration", `${seconds}s`, "--duration-stop", "wait", address);
  try {
    const { stdout } = await promisify(execFile)(binary, args, { maxBuffer: MAX_REPORT_BYTES });
    return JSON.parse(stdout);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}
