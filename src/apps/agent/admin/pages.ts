import type { BackupMoveExplanation } from "../../../api/service-explanation.ts";
import type { EndpointLoad } from "../../../balancing/core/endpoint-load.ts";
import { whyNotCandidate } from "../../../balancing/core/reason.ts";
import type { ConnectionState } from "../../../client/connection-loop.ts";
import type { RegistrationView } from "../../../client/local-registration.ts";
import type { RequestTap } from "../../../proxy/telemetry/request-tap.ts";
import type { ServiceEntry } from "../../../proxy/upstream/service-table.ts";
import type { UpstreamService } from "../../../proxy/upstream/upstream-service.ts";
import { explainForbidden } from "../../../proxy/upstream/why-empty.ts";
import { formatAddress } from "../../../shared/core/instance.ts";
import type { MetricFamily } from "../../../shared/core/metrics-text.ts";
import { splitServiceKey } from "../../../shared/core/names.ts";
import { readinessText } from "../../../shared/core/readiness-check.ts";
import { splitSoftwareVersion } from "../../../shared/core/software-version.ts";
import type { AdminRequest, AdminRoutes } from "../../../shared/http/admin-http.ts";
import type { HttpAnswer } from "../../../shared/http/http-answer.ts";
import { metricsPage } from "../../../shared/http/metrics-page.ts";
import { EventLoopPacer } from "../../../shared/timing/in-slices.ts";
import type { TrafficCounters } from "../../../telemetry/core/tap/traffic-counters.ts";
import { describeEjection, explainPage } from "./explain-page.ts";
import { requireKnownService } from "./known-service.ts";
import { readinessChecks, whyNotServing, whyShutOut } from "./readiness.ts";
import { tapPage } from "./tap-page.ts";
import { costOfRows } from "./traffic-page.ts";

export interface AdminPagesInput {
  readonly agentId: () => string;
  readonly version: string;
  readonly config: () => unknown;
  /** The reasons why the agent is not ready; empty when it is ready. */
  readonly whyNotReady: () => readonly string[];
  readonly metrics: () => readonly MetricFamily[];
  readonly services: () => Iterable<ServiceEntry>;
  readonly traffic: (only?: readonly ServiceEntry[]) => Promise<TrafficCounters>;
  readonly instances: () => readonly RegistrationView[];
  readonly watch: () => ConnectionState;
  readonly nowMs: () => number;
  /** Returns the agent's current or recent move to a backup of the service. */
  readonly backupMovesOf: (service: string) => readonly BackupMoveExplanation[];
  readonly tap: RequestTap;
  /** Returns the local services for which this agent accepts inbound requests. */
  readonly inboundServices: () => readonly string[];
}

export function adminPages(input: AdminPagesInput): AdminRoutes {
  const ready = ({ query }: Pick<AdminRequest, "query">) => readiness(input, query.has("verbose"));
  return {
    "/healthz": () => text(200, "ok"),
    "/ready": ready,
    "/readyz": ready,
    "/serving": () => {
      const missing = [...input.whyNotReady(), ...whyNotServing(input.instances())];
      return missing.length === 0 ? text(200, "serving") : text(503, missing.join("\n"));
    },
    "/metrics": () => metricsPage(input.metrics()),
    "/endpoints": async ({ query }) => json(await endpointsPage(input, query.get("service"))),
    "/explain": ({ query }) => {
      const entry = requireKnownService(input.services(), query.get("service"));
      const page = explainPage(entry, query.get("key"), input.watch(), input.nowMs());
      const backupMoves = input.backupMovesOf(entry.key);
      return json({ ...page, ...(backupMoves.length > 0 && { backupMoves }) });
    },
    "/traffic": async ({ query }) => {
      const name = query.get("service");
      const only = name === undefined ? undefined : [requireKnownService(input.services(), name)];
      return json(await input.traffic(only));
    },
    "/resources": async () => {
      const views = await new EventLoopPacer().map([...input.services()], resourceViews);
      return json({ resources: views.flat() });
    },
    "/tap": ({ query }) => json(tapPage(input, query)),
    "/instances": () => json({ instances: input.instances() }),
    "/config": () => json(input.config()),
    "/version": () =>
      json({ name: "weir agent", id: input.agentId(), ...splitSoftwareVersion(input.version) }),
  };
}

function readiness(input: AdminPagesInput, isVerbose: boolean): HttpAnswer {
  const missing = [...input.whyNotReady(), ...whyShutOut(input)];
  const status = missing.length === 0 ? 200 : 503;
  if (isVerbose) return { status, body: readinessText(readinessChecks(input, missing)) };
  return text(status, missing.length === 0 ? "ready" : missing.join("\n"));
}

/** @param only the `namespace/service` to show; default: all services */
async function endpointsPage(input: AdminPagesInput, only: string | undefined) {
  const services = [...input.services()].filter(({ key }) => only === undefined || key === only);
  return {
    controlPlane: input.watch(),
    services: await new EventLoopPacer().map(
      services,
      (entry) => serviceView(entry, input.nowMs()),
      (_, view) => costOfRows(view),
    ),
  };
}

function resourceViews({ key, resources = [] }: ServiceEntry): object[] {
  const { namespace, service: name } = splitServiceKey(key);
  return resources.map(({ kind, revision, spec }) => ({
    kind,
    namespace,
    name,
    revision,
    spec: JSON.parse(spec) as unknown,
  }));
}

function serviceView(entry: ServiceEntry, nowMs: number) {
  const { key, upstream, set, defaults, origin, exists, updatedAtMs, unknownPolicy } = entry;
  const candidates = new Set(upstream.candidates);
  return {
    service: key,
    policy: upstream.settings.policy,
    ...(unknownPolicy === "" ? {} : { unknownPolicy }),
    protocol: defaults?.protocol,
    origin,
    exists,
    version: set.version,
    ageMs: updatedAtMs === undefined ? undefined : Math.round(nowMs - updatedAtMs),
    heldEndpoints: set.heldCount,
    ...(candidates.size === 0 ? { problem: upstream.whyEmpty() } : {}),
    endpoints: Array.from(upstream.loads, (load) => endpointView(load, candidates, entry, nowMs)),
  };
}

function endpointView(
  load: EndpointLoad,
  candidates: ReadonlySet<EndpointLoad>,
  { upstream }: ServiceEntry,
  nowMs: number,
) {
  const { endpoint, ejection } = load;
  const { id, registrationId, address, ports, weight, priority, locality, state } = endpoint;
  const stats = upstream.stats.of(load);
  const isPicked = candidates.has(load);
  return {
    id,
    registrationId,
    address: formatAddress(address, ports[0]?.port ?? 0),
    ports,
    weight,
    priority,
    locality,
    state: endpoint.external ? "external" : state,
    metadata: Object.fromEntries(endpoint.metadata),
    isPicked,
    ...(isPicked ? {} : { whyNot: whyNot(load, upstream, nowMs) }),
    ...(ejection === undefined ? {} : { ejected: describeEjection(ejection, nowMs) }),
    inFlight: load.inFlight,
    ewmaMs: Math.round(load.ewmaMs * 1_000) / 1_000,
    requests: { succeeded: stats.succeeded, failed: stats.failed, cancelled: stats.cancelled },
  };
}

function whyNot(load: EndpointLoad, upstream: UpstreamService, nowMs: number): string {
  if (!upstream.allows(load.endpoint)) return explainForbidden(load.endpoint, upstream);
  if (upstream.restarts.isStopping(load.endpoint)) return "it is stopping for a restart";
  return whyNotCandidate(load, upstream.candidates[0], nowMs).why;
}

function json(body: unknown): HttpAnswer {
  return { status: 200, body };
}

function text(status: number, message: string): HttpAnswer {
  return { status, body: `${message}\n` };
}
