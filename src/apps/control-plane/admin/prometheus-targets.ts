import { unescape as percentDecode } from "node:querystring";
import type { ServiceView } from "../../../discovery/core/service-view.ts";
import type { AgentView } from "../../../discovery/watch/agent-views.ts";
import { ACCESS_KIND, readAccessSpec } from "../../../identity/core/access-rules.ts";
import type { Endpoint } from "../../../shared/core/endpoint.ts";
import { joinHostPort } from "../../../shared/core/host-port.ts";
import { speaksMeshTls } from "../../../shared/core/mesh-tls.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import { EndpointIndex, type ServiceEndpointEntry } from "../reads/endpoint-index.ts";

/** A group of Prometheus' `http_sd_configs`. Source: prometheus.io/docs/prometheus/latest/http_sd. */
interface TargetGroup {
  readonly targets: readonly string[];
  readonly labels: Readonly<Record<string, string>>;
}

export interface ScrapeTlsOptions {
  /** Whether the scraper claims to have a mesh certificate. If not, targets use plaintext where allowed. */
  readonly hasIdentity: boolean;
  /** `undefined` in a cluster without a CA. */
  readonly meshMode: string | undefined;
}

/** Matches an instance's `metrics` metadata: `/metrics`, `:9100`, `:9100/metrics` or `:PORT_NAME/metrics?QUERY`. */
const METRICS = /^(?::(?:(\d{1,5})|([a-z][a-z0-9-]*)))?(\/[!->@-~]*)?(?:\?([!-~]*))?$/;

const HTTPS = { __scheme__: "https" } as const;

/** The metadata key that marks an instance as a scrape target. The index of scrape targets uses the same key. */
export const SCRAPE_METADATA_KEY = "metrics";

export function createScrapeTargetIndex(): EndpointIndex {
  return new EndpointIndex((_view, { metadata }) =>
    metadata.has(SCRAPE_METADATA_KEY) ? [SCRAPE_METADATA_KEY] : [],
  );
}

/** Returns the scrape targets: reachable agents, and instances that have `metrics` metadata. */
export async function prometheusTargets(
  agents: readonly AgentView[],
  instances: readonly ServiceEndpointEntry[],
  scraping: ScrapeTlsOptions,
): Promise<TargetGroup[]> {
  const groups = agents.flatMap((agent) => agentTarget(agent, scraping));
  await new EventLoopPacer().each(instances, (one) =>
    groups.push(...instanceTarget(one, scraping)),
  );
  return groups;
}

function agentTarget(agent: AgentView, { hasIdentity }: ScrapeTlsOptions): TargetGroup[] {
  const { id, metricsAddress, meshMetricsAddress } = agent;
  const labels = { job: "weir-agent", agent: id };
  if (hasIdentity && meshMetricsAddress !== undefined)
    return [{ targets: [meshMetricsAddress], labels: { ...labels, ...HTTPS } }];
  return metricsAddress === undefined ? [] : [{ targets: [metricsAddress], labels }];
}

function instanceTarget(
  { view, endpoint }: ServiceEndpointEntry,
  scraping: ScrapeTlsOptions,
): TargetGroup[] {
  const { address, ports, id, locality } = endpoint;
  const [match, number, name, path = "/metrics", query = ""] =
    METRICS.exec(endpoint.metadata.get(SCRAPE_METADATA_KEY) ?? "") ?? [];
  const port = number === undefined ? portNamed(endpoint, name) : Number(number);
  if (!match || port === undefined || address.kind === "unix") return [];
  // Mesh TLS applies only to registered ports. The application serves any other port without the agent.
  const takesTls = speaksMeshTls(endpoint) && ports.some((one) => one.port === port);
  const isTls = takesTls && (scraping.hasIdentity || isStrict(view, scraping));
  const labels = {
    job: view.service,
    namespace: view.namespace,
    instance_id: id,
    zone: locality.zone,
  };
  return [
    {
      targets: [joinHostPort(address.value, port)],
      labels: { ...labels, ...urlLabels(path, query), ...(isTls && HTTPS) },
    },
  ];
}

/**
 * Prometheus escapes the path itself, and takes the query from labels. A query that labels cannot express stays in the
 * path, so that the target is listed as down: Prometheus 2 would reject all targets for one invalid label name.
 */
function urlLabels(path: string, query: string): Record<string, string> {
  const params = [...new URLSearchParams(query)];
  const labels = new Map(params.map(([name, value]) => [`__param_${name}`, value]));
  const isExpressible =
    labels.size === params.length &&
    params.every(([name, value]) => /^\w+$/.test(name) && value !== "");
  if (!isExpressible) return { __metrics_path__: `${path}?${query}` };
  return { __metrics_path__: percentDecode(path), ...Object.fromEntries(labels) };
}

function isStrict({ resources }: ServiceView, { meshMode }: ScrapeTlsOptions): boolean {
  const spec = resources?.find(({ kind }) => kind === ACCESS_KIND)?.spec;
  return (readAccessSpec(spec ?? "{}")?.mode ?? meshMode) === "strict";
}

function portNamed({ ports }: Endpoint, name: string | undefined): number | undefined {
  return ports.find((one) => name === undefined || one.name === name)?.port;
}
