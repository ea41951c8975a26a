import type { Finding } from "../../../src/api/finding.ts";
import {
  type AdminPageBodies,
  allWithRequestStats,
  withAlarms,
} from "../../../src/dashboard/model/mesh.ts";
import { summarizeProblems } from "../../../src/dashboard/model/trouble.ts";
import { TRAFFIC_RULES } from "../../../src/diagnosis/traffic-rules.ts";
import type { Prometheus } from "../../support/third-party/prometheus.ts";
import type { CountingClient } from "./counting-client.ts";
import type { OutcomeMesh } from "./outcome-mesh.ts";

/** How each view calls a problem. The dashboard has only a severity and a text. */
const PROBLEMS = {
  gone: { rule: "service-without-endpoints", alert: "WeirServiceEmpty", urgency: "error" },
  failed: { rule: "service-errors", alert: "WeirServiceFailing", urgency: "error" },
  refused: { rule: "service-refused", alert: "WeirRequestsRefused", urgency: "error" },
  abandoned: { rule: "service-abandoned", alert: "WeirRequestsAbandoned", urgency: "warning" },
} as const;

const TRAFFIC_RULE_IDS = [PROBLEMS.gone.rule, ...TRAFFIC_RULES.map(({ id }) => id)];

interface View {
  readonly title: string;
  readonly naming: "rule" | "alert" | "urgency";
  readonly entries: readonly { service: string; name: string; text: string }[];
}

interface PrometheusAlert {
  readonly state: string;
  readonly labels: { alertname: string; service?: string };
  readonly annotations: { summary: string; cause?: string };
}

/** Compares alarms, `weir check`, the dashboard and Prometheus with the clients' counts. @returns each client's faults */
export async function viewFaults(
  mesh: OutcomeMesh,
  prometheus: Prometheus,
  clients: readonly CountingClient[],
): Promise<string[][]> {
  const views = await readViews(mesh, prometheus);
  return clients.map((client) => {
    const { service, situation } = client.cell;
    const problem = expectedProblem(client);
    return views.flatMap(({ title, naming, entries }) => {
      const own = entries.filter((entry) => entry.service === service);
      const [got, wanted] = [own.map(({ name }) => name).join(), problem?.[naming] ?? ""];
      if (got !== wanted) return `${title} shows [${got}] instead of [${wanted}]`;
      const vague = own.find(({ text }) => !situation.cause?.test(text));
      return vague === undefined ? [] : `${title} does not name the cause: ${vague.text}`;
    });
  });
}

/** No test case is near a threshold. */
function expectedProblem({ cell, counts }: CountingClient) {
  const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
  const has = (outcome: string) => (counts[outcome] ?? 0) > 0.15 * total;
  if (cell.situation.isGone) return PROBLEMS.gone;
  if (has("server_error") || has("no_response")) return PROBLEMS.failed;
  if (has("refused")) return PROBLEMS.refused;
  return has("abandoned") ? PROBLEMS.abandoned : undefined;
}

async function readViews(mesh: OutcomeMesh, prometheus: Prometheus): Promise<View[]> {
  const page = async <Name extends "alarms" | "traffic">(name: Name) => {
    const headers = { authorization: `Bearer ${mesh.token}` };
    const response = await fetch(`http://${mesh.admin}/${name}`, { headers });
    return (await response.json()) as AdminPageBodies[Name];
  };
  const [report, traffic, check] = await Promise.all([
    page("alarms"),
    page("traffic"),
    mesh.check(),
  ]);
  if (check.exit !== 1) throw new Error(`weir check ended with ${check.exit}: ${check.stderr}`);
  const { findings } = JSON.parse(check.stdout) as { findings: Finding[] };
  const { alerts } = await prometheus.get<{ alerts: PrometheusAlert[] }>("alerts");
  const alarms = report.alarms.map(({ subject, rule, what }) => ({
    service: subject,
    name: rule,
    text: what,
  }));
  const found = findings
    .filter(({ id }) => TRAFFIC_RULE_IDS.includes(id))
    .map(({ subject, id, what }) => ({ service: subject, name: id, text: what }));
  const rows = withAlarms(allWithRequestStats(traffic.services), report).flatMap((service) => {
    const { urgency, text } = summarizeProblems(service);
    return ["error", "warning"].includes(urgency)
      ? { service: service.name, name: urgency, text }
      : [];
  });
  const firing = alerts
    .filter(({ state }) => state === "firing")
    .map(({ labels, annotations }) => ({
      service: labels.service?.replace("default/", "") ?? "",
      name: labels.alertname,
      text: annotations.cause ?? annotations.summary,
    }));
  return [
    { title: "the alarms page", naming: "rule", entries: alarms },
    { title: "weir check", naming: "rule", entries: found },
    { title: "the dashboard", naming: "urgency", entries: rows },
    { title: "Prometheus", naming: "alert", entries: firing },
  ];
}
