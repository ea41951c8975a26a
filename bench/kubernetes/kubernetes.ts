/** The controller with 5,000 pods of one Service, between a real API server and an agent; see README.md. */
import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import type {
  TestKubernetesApi,
  TestKubernetesObject,
} from "../../test/conformance/kubernetes/api.ts";
import { KubernetesCluster } from "../../test/conformance/kubernetes/cluster.ts";
import { runInNamespaces } from "../../test/conformance/kubernetes/inside.ts";
import { buildRunOutcome, type RunOutcome } from "../../test/e2e/harness/scale.ts";
import { Stage } from "../../test/e2e/harness/stage.ts";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { median, round } from "../median.ts";
import { allThreadsMs, residentBytes } from "../processes.ts";
import { nowNs } from "../propagate/protocol.ts";
import { Remote } from "../remote.ts";
import type { BenchResult } from "../result.ts";
import type { WatcherCommand } from "./watcher.ts";

const SERVICE = "shop";
const SLICE_COUNT = 50;
const SLICE_SIZE = 100;
const SLICES = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices";
const CORE = "/api/v1/namespaces/default";

/** The defaults, which are free in the cluster's network namespace. */
const CONTROL_PLANE = "127.0.0.1:7400";

/** Changes of one round, and the pause after each. */
const CHANGES = 50;
const PAUSE_MS = 25;
const WARM_UPS = 2;
const IDLE_SECONDS = 10;
const TIMEOUT_MS = 120_000;

type Say = (line: string) => void;

interface Options {
  readonly rounds: number;
}

export async function kubernetes({ rounds, say }: Options & { say: Say }): Promise<BenchResult> {
  const { result } = await runInNamespaces<RunOutcome>(
    import.meta.url,
    "scenario",
    { rounds },
    say,
  );
  const { bare_p50_ms = null, bare_p99_ms = null, ...figures } = result.figures;
  return { figures, peers: { bare_p50_ms, bare_p99_ms } };
}

/** Runs in the cluster's namespaces. */
export function scenario({ rounds }: Options, say: Say): Promise<RunOutcome> {
  return Stage.run(say, async (stage) => {
    const { api, access, kubeconfig } = await KubernetesCluster.start(stage, { isBare: true });
    const version = await populate(api);
    say(`${SLICE_COUNT * SLICE_SIZE} pods exist`);
    const server = stage.weir("server", ["server", "--settle-after", "0s", "--state-dir", "state"]);
    const open = () => new Remote<WatcherCommand>("kubernetes/watcher.ts");
    const [bare, agent] = [open(), open()];
    stage.onClose(() => Promise.all([bare.close(), agent.close()]));
    await bare.ask({ type: "bare", access, path: `${SLICES}?watch=1&resourceVersion=${version}` });
    await agent.ask({ type: "agent", address: CONTROL_PLANE, service: SERVICE });
    await waitUntil("the server", () => fetch("http://127.0.0.1:7401/readyz"), {
      timeoutMs: TIMEOUT_MS,
    });
    const startedMs = performance.now();
    const { pid } = stage.weir("controller", ["kubernetes", "--kubeconfig", kubeconfig]);
    const hasAll = async () => (await agent.ask({ type: "count" })) === SLICE_COUNT * SLICE_SIZE;
    await waitUntil("the agent has all endpoints", hasAll, { timeoutMs: TIMEOUT_MS });
    const importMs = performance.now() - startedMs;

    const took = { bare: [] as number[], agent: [] as number[] };
    const cpuMs = () => [pid, server.pid, agent.pid].map(allThreadsMs);
    let cpuBefore = cpuMs();
    for (let number = -WARM_UPS; number < rounds; number++) {
      if (number === 0) cpuBefore = cpuMs();
      for (let i = 0; i < CHANGES; i++) {
        // One round takes a pod of every slice out of service, and the next brings it back.
        const slice = sliceOf(
          i % SLICE_COUNT,
          (number + WARM_UPS) % 2 === 0 ? number + WARM_UPS : -1,
        );
        const afterNs = nowNs();
        const arrivals = [bare, agent].map((one) => one.ask<number>({ type: "next", afterNs }));
        await sleep(PAUSE_MS);
        const sentNs = nowNs();
        await api.call("PUT", `${SLICES}/${slice.metadata.name}`, slice);
        const [bareNs = 0, agentNs = 0] = await Promise.all(arrivals);
        if (number < 0) continue;
        took.bare.push((bareNs - sentNs) / 1e6);
        took.agent.push((agentNs - sentNs) / 1e6);
      }
      const [ours, theirs] = [took.agent, took.bare].map((all) => median(all).toFixed(1));
      if (number >= 0) say(`${number + 1} of ${rounds}: agent ${ours} ms, bare ${theirs} ms`);
    }
    const [controllerMs = 0, serverMs = 0, agentMs = 0] = cpuMs().map(
      (ms, i) => (ms - (cpuBefore[i] ?? 0)) / took.agent.length,
    );
    const rssBytes = residentBytes(pid);
    const busyMs = allThreadsMs(pid);
    await sleep(IDLE_SECONDS * 1_000);
    const peakKb = /VmHWM:\s+(\d+)/.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1];
    const figures = {
      ratio_watch: median(took.agent) / median(took.bare),
      agent_p50_ms: median(took.agent),
      agent_p99_ms: p99(took.agent),
      bare_p50_ms: median(took.bare),
      bare_p99_ms: p99(took.bare),
      cpu_controller_ms: controllerMs,
      cpu_server_ms: serverMs,
      cpu_agent_ms: agentMs,
      rss_controller_mb: rssBytes / 1e6,
      rss_controller_peak_mb: (Number(peakKb) * 1_024) / 1e6,
      idle_cpu_percent: (allThreadsMs(pid) - busyMs) / IDLE_SECONDS / 10,
      import_s: importMs / 1_000,
    };
    const rounded = Object.entries(figures).map(([name, value]) => [name, round(value)]);
    return buildRunOutcome("kubernetes", Object.fromEntries(rounded), []);
  });
}

/** Writes what Kubernetes' own controllers would. @returns the version after that. */
async function populate(api: TestKubernetesApi): Promise<string> {
  const account = { metadata: { name: "default" } };
  await waitUntil("the namespace", () => api.call("GET", CORE), { timeoutMs: TIMEOUT_MS });
  await api.call("POST", `${CORE}/serviceaccounts`, account);
  await api.call("POST", `${CORE}/services`, {
    metadata: { name: SERVICE, labels: { "weir.mesh/import": "true" } },
    spec: { ports: [{ name: "http", port: 80, targetPort: 8080 }] },
  });
  const labels = { app: SERVICE, version: "v1", team: "web", "pod-template-hash": "7d9c6b5f4" };
  const spec = {
    containers: [{ name: "shop", image: "shop:1", ports: [{ containerPort: 8080 }] }],
  };
  let version = "";
  for (let i = 0; i < SLICE_COUNT; i++) {
    const slice = sliceOf(i, -1);
    const pods = slice.endpoints.map(({ targetRef: { name } }) => ({
      metadata: { name, labels },
      spec,
    }));
    await Promise.all(pods.map((pod) => api.call("POST", `${CORE}/pods`, pod)));
    version = (await api.call<TestKubernetesObject>("POST", SLICES, slice)).metadata
      .resourceVersion;
  }
  return version;
}

/** @param unready the index of the endpoint that is not ready; -1 for none */
function sliceOf(number: number, unready: number) {
  const endpoints = Array.from({ length: SLICE_SIZE }, (_, i) => {
    const ready = i !== unready % SLICE_SIZE;
    const uid = `00000000-0000-4000-8000-${String(number * SLICE_SIZE + i).padStart(12, "0")}`;
    return {
      addresses: [`10.244.${number + 1}.${i + 1}`],
      conditions: { ready, serving: ready, terminating: false },
      targetRef: { kind: "Pod", namespace: "default", name: `shop-7d9c6b5f4-${number}x${i}`, uid },
      nodeName: `node-${i}`,
      zone: `zone-${i % 3}`,
    };
  });
  const metadata = { name: `shop-${number}`, labels: { "kubernetes.io/service-name": SERVICE } };
  return { metadata, addressType: "IPv4", ports: [{ name: "http", port: 8080 }], endpoints };
}

function p99(values: readonly number[]): number {
  return values.toSorted((a, b) => a - b)[Math.floor(values.length * 0.99)] ?? 0;
}
