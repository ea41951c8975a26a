import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { agentConfigFrom } from "../../../src/apps/agent/config.ts";
import { runAgent } from "../../../src/apps/agent/main.ts";
import { refreshIdentityOnce } from "../../../src/identity/member/catch-up.ts";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { startSecureCluster } from "../../support/identity/secure-cluster.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { findPrometheus, Prometheus } from "../../support/third-party/prometheus.ts";

/** The timeout for each wait. Members renew their certificates within 30 s of a rotation. */
const WITHIN_MS = 90_000;

const FOLDER = repositoryFile("packaging/prometheus");

async function joinedAgent(token: string, fileText: string): Promise<void> {
  const ports = { listen: "127.0.0.1:0", admin: "127.0.0.1:0" };
  const flags = { ...ports, join: token, stateDir: scratchFolder(), drainDeadline: "0s" };
  const agent = await runAgent(agentConfigFrom({ flags, env: {}, fileText }), "test");
  onTestFinished(() => agent.stop());
}

test.skipIf(findPrometheus("prometheus") === undefined)(
  "the shipped Prometheus config scrapes a strict cluster over verified TLS, even after a root rotation",
  async () => {
    vi.stubEnv("WEIR_LOG_LEVEL", "silent");
    onTestFinished(() => void vi.unstubAllEnvs());
    const cluster = await startSecureCluster();
    const { port } = await aServer((request, response) => {
      response.end(`app_scrapes{by="${request.headers["x-weir-caller"]}"} 7\n`);
    });
    const workloads = scratchFolder();
    await joinedAgent(await cluster.token("reader", ["prometheus"]), `workloadDir: ${workloads}`);
    await joinedAgent(
      await cluster.token("service", ["default/orders"]),
      `instances: [{ service: orders, port: ${port}, metadata: { metrics: /metrics } }]`,
    );
    const config = readFileSync(`${FOLDER}/prometheus-secure.yml`, "utf8")
      .replaceAll("15s", "1s")
      .replace("alerts.yml", `${FOLDER}/alerts.yml`)
      .replaceAll("/run/weir", workloads)
      .replaceAll("127.0.0.1:7401", cluster.server().adminAddress);
    const prometheus = await Prometheus.start(scratchFolder(), config);
    onTestFinished(() => prometheus.end());

    const scrapedSince = async (sinceMs: number): Promise<string[]> => {
      const { activeTargets } = await prometheus.get<{
        activeTargets: (Record<"scrapeUrl" | "lastScrape" | "lastError", string> & {
          labels: { job: string };
        })[];
      }>("targets");
      return activeTargets
        .filter(({ lastScrape }) => Date.parse(lastScrape) > sinceMs)
        .map(
          ({ labels, scrapeUrl, lastError }) =>
            `${labels.job} ${scrapeUrl.split(":")[0]}${lastError}`,
        )
        .sort();
    };
    const all = ["orders https", "weir https", "weir-agent https", "weir-agent https"];
    await waitUntil(async () => expect(await scrapedSince(0)).toEqual(all), {
      timeoutMs: WITHIN_MS,
    });
    await waitUntil(
      async () =>
        expect(await prometheus.query("app_scrapes")).toMatchObject([
          { value: 7, metric: { by: "spiffe://weir/reader/prometheus" } },
        ]),
      { timeoutMs: WITHIN_MS },
    );
    const years = "round((weir_ca_expiry_timestamp_seconds - time()) / 86400 / 365)";
    expect(await prometheus.query(years)).toMatchObject([{ value: 10 }]);

    const roots = (): string => readFileSync(join(workloads, "prometheus/bundle.pem"), "utf8");
    const former = roots();
    for (const step of ["root", "finish"]) {
      await waitUntil(
        `the step ${step}`,
        async () => {
          await refreshIdentityOnce(cluster.operator);
          return cluster
            .api()
            .identity.rotate({ step, caCert: "", caKey: "", certificateTtlSeconds: 0 });
        },
        { timeoutMs: WITHIN_MS },
      );
    }
    await waitUntil(() => expect(roots()).not.toContain(former.trim()), { timeoutMs: WITHIN_MS });
    const replacedAtMs = Date.now();
    await waitUntil(async () => expect(await scrapedSince(replacedAtMs)).toEqual(all), {
      timeoutMs: WITHIN_MS,
    });
    await waitUntil(async () => expect(await prometheus.query("ALERTS")).toEqual([]), {
      timeoutMs: WITHIN_MS,
    });
  },
  240_000,
);
