import { joinHostPort } from "../../../core/model/host-port.ts";
import type { AgentView } from "../../../ports/registry-service.ts";
import { EndpointIndex, type Listed } from "../reads/endpoint-index.ts";
import { Pace } from "../reads/pace.ts";

/** A group of Prometheus' `http_sd_configs`. Source: prometheus.io/docs/prometheus/latest/http_sd. */
interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

/** `/metrics`, `:9100` or `:9100/metrics`: what an instance says in its metadata under `metrics`. */
const METRICS = /^(?::(\d{1,5}))?(\/[!-~]*)?$/;

/** The key in the metadata, and the one term of the index. */
export const SCRAPED = "metrics";

export function scrapedIndex(): EndpointIndex {
  return new EndpointIndex((_view, { metadata }) => (metadata.has(SCRAPED) ? [SCRAPED] : []));
}

/** What Prometheus can scrape: agents that it can reach, and instances whose metadata say where their metrics are. */
export async function prometheusTargets(
  agents: readonly AgentView[],
  instances: readonly Listed[],
): Promise<TargetGroup[]> {
  const groups = agents.flatMap(agentTarget);
  await new Pace().each(instances, (one) => groups.push(...instanceTarget(one)));
  return groups;
}

function agentTarget({ id, metricsAddress }: AgentView): TargetGroup[] {
  if (metricsAddress === undefined) return [];
  return [{ targets: [metricsAddress], labels: { job: "weir-agent", agent: id } }];
}

function instanceTarget({ view: { namespace, service }, endpoint }: Listed): TargetGroup[] {
  const { address, ports, id, locality } = endpoint;
  const [match, port = String(ports[0]?.port), path = "/metrics"] =
    METRICS.exec(endpoint.metadata.get(SCRAPED) ?? "") ?? [];
  if (!match || address.kind === "unix") return [];
  const labels = { job: service, namespace, instance_id: id, zone: locality.zone };
  return [
    {
      targets: [joinHostPort(address.value, Number(port))],
      labels: { ...labels, __metrics_path__: path },
    },
  ];
}
