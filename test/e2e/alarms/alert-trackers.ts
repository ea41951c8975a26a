import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { join } from "node:path";
import { setTimeout as sleep } from "node:timers/promises";
import { parse } from "yaml";
import { ALARM_RULES } from "../../../src/apps/control-plane/alarms/alarm-rules.ts";
import { repositoryFile } from "../../support/docs/text-fences.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { Prometheus } from "../../support/third-party/prometheus.ts";
import type { Stage } from "../harness/stage.ts";

/** The cap on alert rules' `for` duration in this test. The shipped rules wait for up to an hour. */
const MAX_FOR_SECONDS = 10;

/** Longer `for` durations in seconds, by alert. A restarted replica needs half a minute to settle. */
const LONGER_S: Readonly<Record<string, number>> = { WeirNotSettled: 60 };

const POLL_MS = 500;

/** Tracks the alerts that are firing, and those that have fired. */
export interface AlertTracker {
  readonly now: () => ReadonlySet<string>;
  /** Resets the record to the alerts that are still firing. @returns the alerts that fired since the last call */
  readonly take: () => string[];
}

/** Starts a webhook receiver for Weir's alarms. `path` in the result is an alarms file that targets the receiver. */
export async function trackWeirAlarms(
  stage: Stage,
): Promise<AlertTracker & { readonly path: string }> {
  const seen = new Set<string>();
  const present = new Map<string, string>();
  const server = createServer(async (request, response) => {
    const message = JSON.parse((await request.toArray()).join("")) as {
      alerts: { status: string; fingerprint: string; labels: { alertname: string } }[];
    };
    for (const { status, fingerprint, labels } of message.alerts) {
      if (status === "firing") present.set(fingerprint, labels.alertname);
      else present.delete(fingerprint);
      if (status === "firing") seen.add(labels.alertname);
    }
    response.end();
  });
  const { port } = await serveLocally(server);
  const path = join(stage.directory, "alarms.yaml");
  const waits = ALARM_RULES.filter(({ forMs }) => Number.isFinite(forMs)).map(({ id, forMs }) => [
    id,
    { for: `${Math.min(forMs, 4_000)}ms` },
  ]);
  const rules = {
    ...Object.fromEntries(waits),
    // Allow time for a replica to ask its peers about an agent that has disconnected.
    "agent-stale": { for: "10s" },
    // Replicas evaluate every five seconds, and need time to learn from a peer that expiry is frozen.
    "service-without-endpoints": { for: "10s" },
    // A restarted replica needs half a minute to settle.
    "server-unsettled": { for: "60s" },
  };
  const url = `http://127.0.0.1:${port}/`;
  const settings = { webhook: { url }, groupWait: "0s", resolveAfter: "5s", rules };
  writeFileSync(path, JSON.stringify(settings));
  return { path, ...createAlertTracker(() => new Set(present.values()), seen) };
}

/** Starts Prometheus with the shipped alerts, evaluated every second. @param scrapes the `scrape_configs` entries */
export async function startAlertPrometheus(
  stage: Stage,
  scrapes: readonly object[],
  evaluationSeconds: number = 1,
): Promise<Prometheus> {
  const shipped = readFileSync(repositoryFile("packaging/prometheus/alerts.yml"), "utf8");
  const document = parse(shipped.replaceAll("[5m]", `[${MAX_FOR_SECONDS}s]`)) as {
    readonly groups: readonly {
      readonly rules: { readonly alert?: string; for?: string; keep_firing_for?: string }[];
    }[];
  };
  for (const rule of document.groups.flatMap(({ rules }) => rules)) {
    // These runs wait for each alert to end, so the delay would only slow them down.
    delete rule.keep_firing_for;
    if (rule.for !== undefined) rule.for = `${LONGER_S[rule.alert ?? ""] ?? MAX_FOR_SECONDS}s`;
  }
  const rules = join(stage.directory, "alerts.yml");
  writeFileSync(rules, JSON.stringify(document));
  const config = {
    global: { scrape_interval: "1s", evaluation_interval: `${evaluationSeconds}s` },
    rule_files: [rules],
    scrape_configs: scrapes,
  };
  const prometheus = await Prometheus.start(stage.directory, JSON.stringify(config));
  stage.onClose(() => prometheus.end());
  return prometheus;
}

export async function trackPrometheusAlerts(
  stage: Stage,
  scrapes: readonly object[],
): Promise<AlertTracker> {
  const prometheus = await startAlertPrometheus(stage, scrapes);
  let isOver = false;
  stage.onClose(async () => {
    isOver = true;
  });
  let present = new Set<string>();
  const seen = new Set<string>();
  const look = async (): Promise<void> => {
    while (!isOver) {
      const { alerts } = await prometheus.get<{
        alerts: { state: string; labels: { alertname: string } }[];
      }>("alerts");
      const firing = alerts.filter(({ state }) => state === "firing");
      present = new Set(firing.map(({ labels }) => labels.alertname));
      for (const name of present) seen.add(name);
      await sleep(POLL_MS);
    }
  };
  look().catch((error: unknown) => {
    if (!isOver) throw error;
  });
  return createAlertTracker(() => present, seen);
}

function createAlertTracker(now: () => ReadonlySet<string>, seen: Set<string>): AlertTracker {
  return {
    now,
    take() {
      const all = [...seen];
      seen.clear();
      for (const name of now()) seen.add(name);
      return all;
    },
  };
}
