import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { freePort } from "../../test/support/harness/free-port.ts";
import type { KeyPairFiles } from "../../test/support/identity/certificates.ts";
import { downstreamTls } from "../gateway/envoy-gateway.ts";
import { median, round } from "../median.ts";
import { residentBytes } from "../processes.ts";
import type { Backend } from "../proxy/backends.ts";
import { startEnvoy } from "../proxy/envoy.ts";
import { h2load } from "../proxy/h2load.ts";
import { startHaproxy } from "../proxy/haproxy.ts";
import type { RunningProxy } from "../proxy/subject.ts";
import type { BenchResult } from "../result.ts";
import { SITE } from "./mesh.ts";

const CROWD = { visitors: 5_000, requests: 25_000 };

interface Crowd {
  readonly success: number;
  readonly seconds: number;
  readonly megabytes: number;
}

type Baselines = Record<string, () => Promise<RunningProxy>>;

/** Runs one round for each gateway, because a crowd meets a gateway that has just started. */
export async function measureCrowds(
  gateways: readonly RunningProxy[],
  others: Baselines,
  say: (line: string) => void,
): Promise<BenchResult> {
  const own: Crowd[] = [];
  const rivals = Object.entries(others).map(([name, start]) => ({
    name,
    start,
    crowds: [] as Crowd[],
  }));
  for (const gateway of gateways) {
    own.push(await crowdAt(gateway));
    for (const { start, crowds } of rivals) {
      const proxy = await start();
      crowds.push(await crowdAt(proxy).finally(proxy.stop));
    }
    const times = [{ name: "weir", crowds: own }, ...rivals].map(
      ({ name, crowds }) => `${name} ${crowds.at(-1)?.seconds} s`,
    );
    say(`crowd: ${times.join(", ")}`);
  }
  const [figures, peers] = [summary(own, ""), {}];
  for (const { name, crowds } of rivals) {
    Object.assign(peers, summary(crowds, `${name}_`));
    figures[`crowd_time_ratio_${name}`] = round(secondsOf(own) / secondsOf(crowds));
  }
  return { figures, peers };
}

/** Returns functions that start HAProxy and Envoy as TLS gateways. */
export function baselines(
  folder: string,
  backends: readonly Backend[],
  certificate: KeyPairFiles,
): Baselines {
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

async function crowdAt({ address, pid }: RunningProxy): Promise<Crowd> {
  const startMs = performance.now();
  const output = await h2load(
    ["--h1", `-c${CROWD.visitors}`, `-n${CROWD.requests}`, `https://${address}/`],
    SITE,
  );
  return {
    success: Number(/status codes: (\d+) 2xx/.exec(output)?.[1]) / CROWD.requests,
    seconds: round((performance.now() - startMs) / 1_000),
    megabytes: Math.round(residentBytes(pid) / 1e6),
  };
}

function secondsOf(crowds: readonly Crowd[]): number {
  return median(crowds.map(({ seconds }) => seconds));
}

function summary(crowds: readonly Crowd[], prefix: string): Record<string, number> {
  return {
    [`${prefix}crowd_success`]: Math.min(...crowds.map(({ success }) => success)),
    [`${prefix}crowd_seconds`]: secondsOf(crowds),
    [`${prefix}crowd_rss_mb`]: median(crowds.map(({ megabytes }) => megabytes)),
  };
}
