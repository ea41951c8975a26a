/** A crowd of TLS visitors, and three times the capacity of each kind of port; see README.md. */
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { ResolveRequest } from "../../src/gen/weir/v1/discovery.ts";
import { CleanupStack } from "../../src/lifecycle/cleanup-stack.ts";
import { type PairFiles, TestCa } from "../../test/support/certificates.ts";
import { freePort } from "../../test/support/free-port.ts";
import { downstreamTls } from "../gateway/envoy-gateway.ts";
import { round } from "../median.ts";
import { residentBytes } from "../processes.ts";
import { type Backend, startBackends } from "../proxy/backends.ts";
import { startEnvoy } from "../proxy/envoy.ts";
import { h2load } from "../proxy/h2load.ts";
import { startHaproxy } from "../proxy/haproxy.ts";
import type { ProxyOptions } from "../proxy/proxy.ts";
import type { RunningProxy } from "../proxy/subject.ts";
import type { BenchResult } from "../result.ts";
import { withCpuLimit } from "./cpu-limit.ts";
import { goodputOf, peakOf, requests, SITE, visitors, type Workload } from "./goodput.ts";
import { type OverloadMesh, startMesh } from "./mesh.ts";

const CROWD = { visitors: 5_000, requests: 25_000 };
const CPU_SHARE = 0.2;
const OVERLOAD_FACTOR = 3;

type Results = Record<string, number>;

/** Runs the benchmark. `only` selects `crowd` or one kind of port. */
export async function overload({ only, say }: ProxyOptions): Promise<BenchResult> {
  const cleanup = new CleanupStack();
  const folder = mkdtempSync(join(tmpdir(), "weir-bench-overload-"));
  cleanup.defer(() => rmSync(folder, { recursive: true, force: true }));
  const [figures, peers]: [Results, Results] = [{}, {}];
  try {
    const { addresses } = await cleanup.open(startBackends, (backends) => backends.stop());
    const certificate = new TestCa(folder).issue({});
    const mesh = await startMesh(folder, addresses, certificate, cleanup);
    if (only === "" || only === "crowd") {
      Object.assign(figures, await crowdAt(mesh.gateway, ""));
      for (const [name, start] of Object.entries(
        baselines(folder, addresses.slice(1), certificate),
      )) {
        const proxy = await start();
        Object.assign(peers, await crowdAt(proxy, `${name}_`).finally(proxy.stop));
        figures[`crowd_time_ratio_${name}`] = round(
          Number(figures["crowd_seconds"]) / Number(peers[`${name}_crowd_seconds`]),
        );
      }
      say(`crowd: ${JSON.stringify(figures)}`);
    }
    for (const [name, pid, workload] of ports(folder, mesh).filter(
      ([port]) => only === "" || only === port,
    )) {
      const [peak, goodput] = await measure(pid, workload, join(folder, "log"));
      say(`${name}: peak ${Math.round(peak)}/s, goodput ${Math.round(goodput)}/s`);
      figures[`peak_per_second_${name}`] = Math.round(peak);
      figures[`goodput_ratio_${name}`] = round(goodput / peak);
      figures["goodput_ratio_min"] = Math.min(
        figures["goodput_ratio_min"] ?? Number.POSITIVE_INFINITY,
        round(goodput / peak),
      );
    }
    const ejections = "weir_agent_ejections_total";
    figures["false_ejections"] =
      (await mesh.agent.total(ejections)) + (await mesh.gateway.total(ejections));
    figures["lost_leases"] = await mesh.server.total("weir_leases_expired_total");
  } finally {
    await cleanup.close();
  }
  return { figures, peers };
}

async function measure(
  pid: number,
  workload: Workload,
  logFile: string,
): Promise<[number, number]> {
  // A cold process would understate the peak.
  for (let warmUps = 0; warmUps < 2; warmUps++) await peakOf(workload, logFile);
  return withCpuLimit(pid, CPU_SHARE, async () => {
    const peak = await peakOf(workload, logFile);
    return [peak, await goodputOf(workload, OVERLOAD_FACTOR * peak, logFile)];
  });
}

function ports(
  folder: string,
  { gateway, agent, inbound, server }: OverloadMesh,
): [string, number, Workload][] {
  const message = ResolveRequest.encode({
    ...ResolveRequest.decode(new Uint8Array()),
    service: "echo",
  }).finish();
  const body = join(folder, "resolve");
  writeFileSync(body, Uint8Array.of(0, 0, 0, 0, message.length, ...message));
  const resolve = [
    "-d",
    body,
    "-H",
    "content-type: application/grpc",
    "-H",
    "te: trailers",
    `http://${server.address}/weir.v1.DiscoveryService/Resolve`,
  ];
  return [
    ["gateway", gateway.pid, visitors(`https://${gateway.address}/`)],
    ["outbound", agent.pid, requests(["--h1", `http://${agent.address}/`], 2_000)],
    ["inbound", agent.pid, requests(["--h1", `http://${inbound}/`], 2_000)],
    ["control_plane", server.pid, requests(resolve, 100, 20)],
  ];
}

function baselines(
  folder: string,
  backends: readonly Backend[],
  certificate: PairFiles,
): Record<string, () => Promise<RunningProxy>> {
  const pem = join(folder, "haproxy.pem");
  writeFileSync(
    pem,
    Buffer.concat([readFileSync(certificate.cert), readFileSync(certificate.key)]),
  );
  // The baselines get Weir's limit of connections per backend, and room to queue the whole crowd.
  const haproxy = {
    bind: `ssl crt ${pem} alpn http/1.1`,
    server: "maxconn 256",
    maxConnections: 6_000,
  };
  const thresholds = [
    {
      max_connections: 256 * backends.length,
      max_pending_requests: CROWD.visitors,
      max_requests: CROWD.visitors,
    },
  ];
  return {
    haproxy: async () => startHaproxy(backends, [await freePort()], "roundrobin", haproxy),
    envoy: async () =>
      startEnvoy(
        backends,
        [await freePort()],
        { circuit_breakers: { thresholds } },
        { chain: { transport_socket: downstreamTls(certificate) } },
      ),
  };
}

async function crowdAt({ address, pid }: RunningProxy, prefix: string): Promise<Results> {
  const startMs = performance.now();
  const summary = await h2load(
    ["--h1", `-c${CROWD.visitors}`, `-n${CROWD.requests}`, `https://${address}/`],
    SITE,
  );
  return {
    [`${prefix}crowd_success`]:
      Number(/status codes: (\d+) 2xx/.exec(summary)?.[1]) / CROWD.requests,
    [`${prefix}crowd_seconds`]: round((performance.now() - startMs) / 1_000),
    [`${prefix}crowd_rss_mb`]: Math.round(residentBytes(pid) / 1e6),
  };
}
