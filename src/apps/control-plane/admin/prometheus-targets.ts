import { joinHostPort } from "../../../core/model/host-port.ts";
import type { InstanceRecord } from "../../../core/registry/record.ts";
import type { AgentView } from "../../../ports/registry-service.ts";

/** A group of Prometheus' `http_sd_configs`. Source: prometheus.io/docs/prometheus/latest/http_sd. */
interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** `/metrics`, `:9100` or `:9100/metrics`: what an instance says in its metadata under `metrics`. */
const METRICS = /^(?::(\d{1,5}))?(\/[!-~]*)?$/;

/** What Prometheus can scrape: agents that it can reach, and instances whose metadata say where their metrics are. */
export function prometheusTargets(
  agents: readonly AgentView[],
  instances: readonly InstanceRecord[],
): TargetGroup[] {
  return [...agents.flatMap(agentTarget), ...instances.flatMap(instanceTarget)];
}

function agentTarget({ id, metricsAddress }: AgentView): TargetGroup[] {
  if (metricsAddress === undefined) return [];
  return [{ targets: [metricsAddress], labels: { job: "weir-agent", agent: id } }];
}

function instanceTarget({ instance }: InstanceRecord): TargetGroup[] {
  const { address, ports, namespace, service, id, locality } = instance;
  const [match, port = String(ports[0]?.port), path = "/metrics"] =
    METRICS.exec(instance.metadata.get("metrics") ?? "") ?? [];
  if (!match || address.kind === "unix") return [];
  const labels = { job: service, namespace, instance_id: id, zone: locality.zone };
  return [
    {
      targets: [joinHostPort(address.value, Number(port))],
      labels: { ...labels, __metrics_path__: path },
    },
  ];
}
