import { joinHostPort } from "../../../../core/model/host-port.ts";
import type { RegistryRequest } from "../../../../ports/registry-http.ts";
import { WaitingQueries } from "../../waiting-queries.ts";
import { answerQuery } from "./blocking-query.ts";
import type { ConsulApiOptions, ConsulRoute } from "./consul-route.ts";
import { DATACENTER, type FindKept, nodeView } from "./consul-views.ts";
import { catalogLists, filterIn, json, type ListOfAll, serviceLists } from "./lists.ts";
import { ofNothing, SharedAnswers } from "./shared-answers.ts";

/** The port of Consul's servers among themselves: clients show it, and do not use it. */
const SERVER_PORT = 8_300;

/** Half of the connections of the port. */
const MAX_WAITING = 4_096;

/** What programs ask of the mesh. Every answer can be waited for. */
export function queryRoutes(options: ConsulApiOptions): Record<string, ConsulRoute> {
  const { registry, agent, clock, host } = options;
  const answers = new SharedAnswers(registry, clock);
  const port = { clock, waiting: new WaitingQueries(MAX_WAITING) };
  const findKept: FindKept = (endpoint) => agent.factsOf(endpoint);
  const [lists, ofOne] = [catalogLists(findKept), serviceLists(findKept)];

  const constant =
    (body: unknown): ConsulRoute =>
    (request) => {
      const source = { since: ofNothing(json(body)) };
      return answerQuery(answers.of(request.path.join("/"), source), request, port);
    };
  const all = (request: RegistryRequest, make: ListOfAll, isOwn = false) => {
    filterIn(request.query);
    const source = { since: answers.ofAll(make), isOwn };
    return answerQuery(answers.of(request.path.join("/"), source), request, port);
  };
  const one = (request: RegistryRequest, name: string, kind: "health" | "catalog" | "checks") => {
    const filter = filterIn(request.query);
    const source = { since: answers.ofService(name, ofOne[kind](filter)) };
    const answer = answers.of(JSON.stringify([kind, name, filter]), source);
    return answerQuery(answer, request, port);
  };

  const leader = joinHostPort(host, SERVER_PORT);
  return {
    "GET agent/self": constant(selfOf(options)),
    "GET agent/members": constant([memberOf(options)]),
    "GET agent/services": (request) => all(request, lists.keptServices, true),
    "GET agent/checks": (request) => all(request, lists.keptChecks, true),
    "GET agent/service/": (request, id) => {
      const { definition } = agent.known(id);
      const source = {
        since: answers.ofService(definition.name, ofOne.kept(definition.id)),
        isOwn: true,
      };
      return answerQuery(answers.of(JSON.stringify([id, definition.name]), source), request, port);
    },
    "GET catalog/services": (request) => all(request, lists.services),
    "GET catalog/nodes": (request) => all(request, lists.nodes),
    "GET catalog/datacenters": constant([DATACENTER]),
    "GET catalog/service/": (request, name) => one(request, name, "catalog"),
    "GET health/service/": (request, name) => one(request, name, "health"),
    "GET health/checks/": (request, name) => one(request, name, "checks"),
    "GET health/node/": (request, node) => all(request, lists.checksAt(node)),
    "GET health/state/": (request, status) => all(request, lists.checksIn(status)),
    "GET status/leader": constant(leader),
    "GET status/peers": constant([leader]),
  };
}

function selfOf({ registry, host, softwareVersion, ...options }: ConsulApiOptions): object {
  const { replicaId: NodeName } = registry;
  return {
    Config: { Datacenter: DATACENTER, NodeName, Server: true, Version: softwareVersion },
    Member: memberOf({ registry, host, softwareVersion, ...options }),
    Meta: nodeView(host).Meta,
  };
}

function memberOf({ registry, host, softwareVersion }: ConsulApiOptions): object {
  const Tags = { dc: DATACENTER, role: "consul", build: softwareVersion };
  return { Name: registry.replicaId, Addr: host, Port: SERVER_PORT, Tags, Status: 1 };
}
