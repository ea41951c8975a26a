import type { AdminPages } from "../../../api/admin-pages.ts";
import type { Diagnosis } from "../../../api/finding.ts";
import type { PolicyService } from "../../../api/policy-service.ts";
import type { AdminService, RegistryService } from "../../../api/registry-service.ts";
import { isExternal, summarizeExternal } from "../../../discovery/core/external-view.ts";
import type { ServiceView } from "../../../discovery/core/service-view.ts";
import { ALL_ITEMS_PAGE } from "../../../registry/page.ts";
import type { MetricFamily } from "../../../shared/core/metrics-text.ts";
import { splitServiceKey } from "../../../shared/core/names.ts";
import { readinessText } from "../../../shared/core/readiness-check.ts";
import { splitImportKey } from "../../../shared/core/regions.ts";
import { splitSoftwareVersion } from "../../../shared/core/software-version.ts";
import type {
  AdminRequest,
  AdminRoutes,
  SyncAdminRoutes,
} from "../../../shared/http/admin-http.ts";
import { serviceFromQuery } from "../../../shared/http/admin-http.ts";
import { metricsPage } from "../../../shared/http/metrics-page.ts";
import { LongPollLimiter } from "../long-poll-limiter.ts";
import { countStates, findImportProblems, listImports } from "../regions/import-listing.ts";
import type { RegionReads } from "../regions/region-reads.ts";
import type { Regions } from "../regions/regions.ts";
import type { Resources } from "../resources/resources.ts";
import type { Guard } from "../rights/guard.ts";
import { servicesByAgent } from "../status/agent-services.ts";
import type { AdminViews } from "./admin-views.ts";
import { configuredServiceLister } from "./configured-services.ts";
import { endpointsPage } from "./endpoints-page.ts";
import { findingsPage } from "./findings-page.ts";
import { instancesPage, searchPage } from "./instance-pages.ts";
import type { MeshFactsSource } from "./mesh-facts.ts";
import { type ServerMetricsSource, serverMetrics } from "./metrics.ts";
import { policyPage } from "./policy-page.ts";
import {
  createScrapeTargetIndex,
  prometheusTargets,
  SCRAPE_METADATA_KEY,
} from "./prometheus-targets.ts";
import { type ReadinessFacts, ReadinessTracker } from "./readiness.ts";
import {
  type ListedService,
  serviceTrafficPage,
  trafficPage,
  trendsPage,
} from "./traffic-pages.ts";

const NOT_SETTLED_RESPONSE = {
  status: 503,
  body: "this replica has not heard from all instances yet; ask again in half a minute\n",
};

/** The maximum number of concurrent blocking queries: half of the admin port's connection limit. */
const MAX_WAITING = 1_024;

const EVENTS = 200;

/** The routes for orchestrator probes (`/healthz`, `/readyz`, `/version`). They require no rights. */
export function createProbeRoutes(
  { admin }: { readonly admin: AdminViews },
  isDraining: () => boolean,
): { readonly pages: SyncAdminRoutes; whyNotReady(): string[] } {
  const readiness = new ReadinessTracker();
  const facts = (): ReadinessFacts => ({
    isDraining: isDraining() || admin.isDraining,
    whyUnsure: admin.whyUnsure,
    whyLacking: admin.whyLacking,
    awaitsPeers: admin.awaitsPeers,
    status: admin.status(),
    cluster: admin.cluster(),
  });
  const whyNotReady = (): string[] => {
    const failing = readiness.gates(facts()).find(({ state }) => state === "failing");
    return failing === undefined ? [] : [failing.why];
  };
  const pages: SyncAdminRoutes = {
    "/healthz": () => ({ status: 200, body: "ok\n" }),
    "/readyz": ({ query }) => {
      const [why] = whyNotReady();
      const status = why === undefined ? 200 : 503;
      if (!query.has("verbose")) return { status, body: `${why ?? "ready"}\n` };
      return { status, body: readinessText(readiness.checks(facts(), admin.resources())) };
    },
    "/version": () => ({ status: 200, body: splitSoftwareVersion(admin.status().softwareVersion) }),
  };
  return { pages, whyNotReady };
}

interface PageParts extends MeshFactsSource {
  readonly access: {
    readonly registry: RegistryService;
    readonly admin: AdminService;
    readonly policies: PolicyService;
    readonly regionTrust: RegionReads;
    readonly guard: Guard;
  };
  readonly regions: Pick<Regions, "imports">;
  readonly resources: Resources;
  readonly features: MeshFactsSource["features"] & { readonly pages: AdminRoutes };
}

/** The admin port's read-only routes. Each route checks the caller's rights. */
export function adminPages(
  plane: PageParts & ServerMetricsSource,
  alarms: {
    metrics(): readonly MetricFamily[];
    page(): AdminPages["alarms"];
    diagnose(): Promise<Diagnosis>;
  },
): AdminRoutes {
  const { registry, admin, policies } = plane.access;
  const waiting = new LongPollLimiter(MAX_WAITING);
  const findings = findingsPage(() => alarms.diagnose(), plane.traffic.clock);
  return {
    "/status": ({ caller }) => ({
      status: 200,
      body: {
        ...admin.status(caller),
        ...admin.resources(caller),
        caller: caller.name,
      } satisfies AdminPages["status"],
    }),
    "/metrics": ({ caller }) =>
      metricsPage([...serverMetrics(plane, admin.status(caller)), ...alarms.metrics()]),
    "/services": ({ caller }) => ({
      status: 200,
      body: registry.listServices(caller, "", ALL_ITEMS_PAGE).items.map((service) => ({
        namespace: service.namespace,
        name: service.name,
        instances: service.records.size,
        defaults: service.defaults,
        hasConflictingDefaults: service.hasConflictingDefaults,
      })),
    }),
    "/instances": (request) => instancesPage(plane, request),
    "/search": (request) => searchPage(registry, request),
    "/endpoints": (request) => endpointsPage(registry, waiting, serviceFromQuery(request), request),
    ...trafficRoutes(plane),
    "/prometheus/targets": targetsPage(plane),
    ...plane.features.pages,
    "/policy": (request) => policyPage(policies, request.caller, serviceFromQuery(request)),
    "/events": ({ caller, query }) => ({
      status: 200,
      body: admin.events(
        caller,
        Math.max(0, Number(query.get("count") || EVENTS)),
      ) satisfies AdminPages["events"],
    }),
    "/findings": async ({ caller }) => {
      admin.status(caller);
      return { status: 200, body: admin.redacted(caller, await findings()) };
    },
    "/members": ({ caller }) => ({
      status: 200,
      body: admin.cluster(caller) ?? { members: [] },
    }),
    "/alarms": ({ caller }) => {
      admin.status(caller);
      const page = alarms.page();
      const body: AdminPages["alarms"] = {
        ...page,
        alarms: admin.redacted(caller, page.alarms),
        pending: admin.redacted(caller, page.pending),
      };
      return { status: 200, body };
    },
    "/agents": ({ caller }) => {
      const { items } = admin.agents(caller, ALL_ITEMS_PAGE);
      const checked = servicesByAgent(plane.statusReports);
      const body: AdminPages["agents"] = items.map((agent) => {
        const services = [
          ...new Set([...(agent.services ?? []), ...(checked.get(agent.id) ?? [])]),
        ];
        return services.length === 0 ? agent : { ...agent, services };
      });
      return { status: 200, body };
    },
  };
}

function listedView(view: ServiceView): ListedService {
  return {
    key: view.key,
    namespace: view.namespace,
    name: view.service,
    defaults: view.defaults,
    records: view,
    states: countStates(view),
  };
}

/**
 * The pages list imports only with `?imports`, and services that have only resources only with `?configured`, so that
 * existing scripts see neither.
 */
function trafficRoutes({
  access,
  discovery,
  traffic,
  regions,
  resources,
  statusReports,
}: PageParts): AdminRoutes {
  const importedServices = (): ListedService[] => {
    const problemOf = findImportProblems(regions.imports, statusReports.failovers());
    return listImports(regions.imports).map((view) => ({
      ...listedView(view),
      region: splitImportKey(view.key)?.region,
      importProblem: problemOf(view.key),
    }));
  };
  const servicesWithEndpoints = ({ caller, query }: AdminRequest): ListedService[] => [
    ...access.registry
      .listServices(caller, "", ALL_ITEMS_PAGE)
      .items.filter(({ key }) => !isExternal(discovery.find(key))),
    ...discovery
      .views()
      .filter(isExternal)
      .map((view) => ({
        ...listedView(view),
        externalEndpoints: summarizeExternal(view).endpoints,
      })),
    ...(query.has("imports") ? importedServices() : []),
  ];
  // `listServices` requires the same permission as a list of all services' resources.
  const configuredServices = configuredServiceLister(resources, discovery);
  const servicesOf = (request: AdminRequest): ListedService[] => {
    const listed = servicesWithEndpoints(request);
    if (!request.query.has("configured")) return listed;
    return [...listed, ...configuredServices(listed)];
  };
  return {
    "/traffic": (request) => {
      const { caller, query } = request;
      if (!query.has("service")) return trafficPage(traffic, servicesOf(request));
      const key = serviceFromQuery(request);
      const isImport =
        regions.imports.covers(key) &&
        access.regionTrust.imports(caller, splitServiceKey(key)).imports.length > 0;
      if (!isImport) access.registry.resolve(caller, key);
      return serviceTrafficPage(traffic, key);
    },
    "/trends": (request) => trendsPage(traffic.store, traffic.clock, servicesOf(request)),
  };
}

function targetsPage(plane: PageParts): AdminRoutes[string] {
  const { registry, admin } = plane.access;
  const scraped = createScrapeTargetIndex();
  return async ({ caller, query }) => {
    // Prometheus drops all targets on an empty list, but keeps its targets on an error.
    if (!admin.status(caller).isSettled) return NOT_SETTLED_RESPONSE;
    const instances = await scraped.find(registry.catalog(caller, ""), SCRAPE_METADATA_KEY);
    const agents = admin.agents(caller, ALL_ITEMS_PAGE).items;
    const scraping = {
      hasIdentity: query.get("tls") === "mesh",
      meshMode: plane.rights.rules?.mode,
    };
    return { status: 200, body: await prometheusTargets(agents, instances, scraping) };
  };
}
