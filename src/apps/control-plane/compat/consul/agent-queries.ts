import { notSyncedError } from "../../../../registry/find-record.ts";
import { CONSUL_SERVER_PORT } from "../../../../shared/core/consul-names.ts";
import { quoteUntrusted } from "../../../../shared/core/text.ts";
import type { HttpAnswer } from "../../../../shared/http/http-answer.ts";
import { EventLoopPacer } from "../../../../shared/timing/in-slices.ts";
import { buildJsonObject } from "../../reads/long-text.ts";
import type { RegistryHttpRequest } from "../http/registry-http.ts";
import type { CheckStatus } from "./check-definition.ts";
import { throwUnknownService } from "./consul-agent.ts";
import type { ConsulResponseCache } from "./consul-response-cache.ts";
import { type ConsulApiOptions, type ConsulRoute, requestSenderOf } from "./consul-route.ts";
import {
  buildInstanceView,
  type ConsulInstanceView,
  inDatacenter,
  nodeAndServiceChecks,
  serviceCheckEntries,
  worstStatus,
} from "./consul-views.ts";
import { jsonBuffer } from "./lists.ts";
import { QueryFilters } from "./query-filters.ts";
import type { ConsulServiceRecord } from "./service-index.ts";

/**
 * The HTTP status for each check status, for load balancers that ignore the body. Source:
 * developer.hashicorp.com/consul/api-docs/agent/service.
 */
const HTTP_STATUS: Readonly<Record<CheckStatus, number>> = {
  passing: 200,
  warning: 429,
  critical: 503,
};

const viewOf = (
  { record, registration }: ConsulServiceRecord,
  { datacenter }: ConsulApiOptions,
): ConsulInstanceView =>
  inDatacenter(buildInstanceView(registration, record.endpoint), datacenter.name);
const serviceEntry = ({ service, node }: ConsulInstanceView) => ({
  ...service,
  Datacenter: node.Datacenter,
});
const checksOf = (instance: ConsulInstanceView) =>
  nodeAndServiceChecks(instance).filter(({ CheckID }) => CheckID !== "serfHealth");

/** The read-only routes under `/v1/agent`, which describe the caller's machine. */
export function agentQueryRoutes(
  options: ConsulApiOptions,
  answers: ConsulResponseCache,
): Record<string, ConsulRoute> {
  const { agent, serviceManager } = options;
  /** Builds a route that lists the services of this replica and of the caller's machine. The latter win on equal IDs. */
  const listed =
    <Entry extends object>(
      entriesOf: (instance: ConsulInstanceView) => Entry | Entry[],
      idOf: (entry: Entry) => string,
    ): ConsulRoute =>
    (request) => {
      const sender = requestSenderOf(request, options);
      const selection = new QueryFilters(request.query, options);
      const entries = selection.entries(entriesOf);
      const make = async () => {
        const byId = new Map<string, Entry>();
        const add = (found: ConsulServiceRecord) => {
          for (const entry of found.registration.node ? [] : entries(viewOf(found, options)))
            byId.set(idOf(entry), entry);
        };
        const pace = new EventLoopPacer();
        await pace.each([...serviceManager.kept], ([record, { registration }]) =>
          add({ record, registration }),
        );
        await pace.each(agent.ofMachine(sender), add);
        const ids = await pace.sorted([...byId.keys()], (a, b) => a < b);
        return buildJsonObject(ids, (id) => byId.get(id));
      };
      return answers.answer(request, `${sender.origin.address} ${selection.key}`, {
        since: answers.ofAll(make),
        isOwn: true,
      });
    };
  return {
    "GET agent/self": (request) => answers.constant(request, selfOf(options)),
    "GET agent/members": (request) => answers.constant(request, [memberOf(options)]),
    "GET agent/services": listed(serviceEntry, ({ ID }) => ID),
    "GET agent/checks": listed(checksOf, ({ CheckID }) => CheckID),
    "GET agent/service/": (request, id) => {
      const sender = requestSenderOf(request, options);
      const [found] = throwIfEmptyAndUnsynced(options, [agent.find(sender, id) ?? []].flat(), id);
      const { name } = (found ?? throwUnknownService(id)).registration.definition;
      const make = async () =>
        jsonBuffer(
          [agent.find(sender, id) ?? []]
            .flat()
            .map((one) => viewOf(one, options))
            .map(serviceEntry)[0] ?? {},
        );
      return answers.answer(request, `${sender.origin.address} ${name}`, {
        since: answers.ofService(name, make),
        isOwn: true,
      });
    },
    ...healthQueries(options),
  };
}

function healthQueries(options: ConsulApiOptions): Record<string, ConsulRoute> {
  const { agent, registry } = options;
  const readable = (
    request: RegistryHttpRequest,
    all: readonly ConsulServiceRecord[],
  ): ConsulInstanceView[] => {
    for (const { record } of all) registry.checkRight(request.caller, "watch", record.service.key);
    return all.map((one) => viewOf(one, options));
  };
  return {
    "GET agent/health/service/id/": (request, id) => {
      const instances = readable(
        request,
        throwIfEmptyAndUnsynced(
          options,
          [agent.find(requestSenderOf(request, options), id) ?? []].flat(),
          id,
        ),
      );
      return health(
        request,
        instances,
        ([one]) => one ?? { AggregatedStatus: "critical", Service: null, Checks: null },
      );
    },
    "GET agent/health/service/name/": (request, name) => {
      const named = agent
        .ofMachine(requestSenderOf(request, options))
        .filter((one) => one.registration.definition.name === name);
      return health(
        request,
        readable(request, throwIfEmptyAndUnsynced(options, named, name)),
        (all) => all,
      );
    },
  };
}

/** @throws MeshError NOT_SYNCED if `all` is empty and another replica may have a match */
function throwIfEmptyAndUnsynced(
  options: ConsulApiOptions,
  all: readonly ConsulServiceRecord[],
  name: string,
): readonly ConsulServiceRecord[] {
  if (all.length === 0 && !options.registry.knowledge.canDenyRegistration)
    throw notSyncedError(quoteUntrusted(name));
  return all;
}

function health(
  { query, accept }: RegistryHttpRequest,
  instances: readonly ConsulInstanceView[],
  bodyOf: (entries: object[]) => object,
): HttpAnswer {
  const entries = instances.map((one) => ({
    AggregatedStatus: worstStatus([...one.nodeChecks, ...one.checks]),
    Service: serviceEntry(one),
    Checks: [
      ...serviceCheckEntries(one),
      ...checksOf(one).filter(({ ServiceID }) => ServiceID === ""),
    ].map((check) => ({ ...check, Type: "" })),
  }));
  const worst = worstStatus(entries.map(({ AggregatedStatus }) => ({ Status: AggregatedStatus })));
  const status = entries.length === 0 ? 404 : HTTP_STATUS[worst];
  if (query.get("format") !== "text" && accept !== "text/plain") {
    return { status, contentType: "application/json", body: JSON.stringify(bodyOf(entries)) };
  }
  return { status, body: entries.length === 0 ? "no such service on this machine" : worst };
}

function selfOf(options: ConsulApiOptions): object {
  const { registry, softwareVersion, datacenter } = options;
  const Config = {
    Datacenter: datacenter.name,
    NodeName: registry.replicaId,
    Server: true,
    Version: softwareVersion,
  };
  return { Config, Member: memberOf(options), Meta: {} };
}

function memberOf({ registry, host, softwareVersion, datacenter }: ConsulApiOptions): object {
  const Tags = { dc: datacenter.name, role: "consul", build: softwareVersion };
  return { Name: registry.replicaId, Addr: host, Port: CONSUL_SERVER_PORT, Tags, Status: 1 };
}
