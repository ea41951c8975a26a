/** Requests through an agent, a gateway and the library, and the pages of the agent that has sent them. */
import { waitUntil } from "../../../test/support/harness/wait-until.ts";
import { expectAll, expectAmong, expectText } from "../answers.ts";
import { call, http } from "../clients/http.ts";
import { type Phase, RHYTHMS, type Row } from "../row.ts";
import { addressesOf, idsOf, namesOf, type Service } from "../setup/catalog.ts";
import type { Mesh } from "../setup/mesh.ts";
import { BETA, edgeRouteOf, publicHost, routeOf, ruleName, rulePath } from "../setup/routes.ts";
import { command, readOfAll, readOfOne } from "./shapes.ts";

const USUAL_RULES = 100;

/** The services that the agent and the gateway call: 100 or 1,000. */
function calledIn({ catalog }: Mesh): Service[] {
  return catalog.services.slice(catalog.services.length / 2);
}

/** The service whose Route gets many rules. */
function ruledIn({ catalog }: Mesh): Service {
  return catalog.services.find((service) => !catalog.sample.includes(service)) as Service;
}

/** Testers reach one instance, so the agent needs only one connection for each service. */
async function callAsTester(mesh: Mesh, service: Service): Promise<void> {
  const answer = await call(mesh.at("agent").address, service.name, "/", BETA);
  expectAmong(answer, addressesOf(service, "v2"));
}

async function callByRule(proxy: string, service: Service, rule: number): Promise<void> {
  const answer = await call(proxy, service.name, `${rulePath(rule)}/7`);
  expectAmong(answer, addressesOf(service));
  expectText(answer, `${ruleName(0, rule)}.`);
}

async function visit(mesh: Mesh, service: Service): Promise<void> {
  const headers = { host: publicHost(service.name), ...BETA };
  expectAmong(await http(mesh.at("gateway").address, "/", { headers }), addressesOf(service, "v2"));
}

function request(name: string, role: string, run: (mesh: Mesh) => Promise<void>): Row<Mesh> {
  return { name, kind: "flat", serving: [role], rhythm: RHYTHMS.request, run };
}

function sampleRequest(name: string, role: string): Row<Mesh> {
  return request(name, role, (mesh) =>
    callByRule(mesh.at(role).address, mesh.catalog.pick(mesh.catalog.sample), 2),
  );
}

export const REQUESTS: Phase<Mesh> = {
  async enter(mesh) {
    const { stage, replica, api } = mesh;
    const ruled = routeOf(ruledIn(mesh).name, 0, USUAL_RULES * stage.scale);
    await api.apply([ruled, edgeRouteOf("edge", namesOf(calledIn(mesh)))]);
    await mesh.ensureAgent("agent");
    mesh.add("library", await stage.product.startLibrary(replica.address));
    mesh.add(
      "gateway",
      await stage.product.startProxy("gateway", replica.address, { route: "edge" }),
    );
    // Whether the library is ready too early is the matter of other rows.
    for (const { name } of mesh.catalog.sample)
      await waitUntil(`the library knows ${name}`, () => call(mesh.at("library").address, name));
    // Both sizes make as many requests here, so that their code is equally optimised.
    const called = calledIn(mesh);
    for (let i = 0; i < 10 / stage.scale; i++)
      for (const service of called)
        await Promise.all([callAsTester(mesh, service), visit(mesh, service)]);
  },
  rows: [
    sampleRequest("request", "agent"),
    request("request_many_rules", "agent", (mesh) => {
      const rule = Math.floor(mesh.stage.random() * USUAL_RULES * mesh.stage.scale);
      return callByRule(mesh.at("agent").address, ruledIn(mesh), rule);
    }),
    request("request_many_services", "agent", (mesh) =>
      callAsTester(mesh, mesh.catalog.pick(calledIn(mesh))),
    ),
    request("gateway_request", "gateway", (mesh) => visit(mesh, mesh.catalog.pick(calledIn(mesh)))),
    sampleRequest("library_fetch", "library"),
    {
      ...readOfAll(
        "agent_metrics",
        (mesh) => http(mesh.at("agent").admin, "/metrics"),
        (page, _, mesh) => expectAll(page, namesOf(calledIn(mesh))),
      ),
      serving: ["agent"],
    },
    {
      ...readOfAll("agent_endpoints", (mesh) => http(mesh.at("agent").admin, "/endpoints")),
      serving: ["agent"],
    },
    {
      ...readOfOne(
        "agent_explain",
        (mesh, { name }) => http(mesh.at("agent").admin, `/explain?service=default/${name}`),
        (page, service) => expectAll(page, idsOf(service)),
      ),
      serving: ["agent"],
    },
    {
      ...readOfOne(
        "agent_ready",
        (mesh) => http(mesh.at("agent").admin, "/ready"),
        (page) => expectText(page, "ready"),
      ),
      serving: ["agent"],
    },
    {
      ...command(
        "weir_top_one",
        "flat",
        ({ name }) => ["top", name, "--once"],
        (output, service) => expectAll(output, idsOf(service)),
      ),
      serving: ["replica", "agent"],
    },
    {
      name: "weir_top_agent",
      kind: "linear",
      rhythm: RHYTHMS.once,
      serving: ["agent"],
      async run(mesh) {
        const { output, usage } = await mesh.weir([
          "top",
          "--once",
          "--agent",
          mesh.at("agent").admin,
        ]);
        expectAll(output, namesOf(calledIn(mesh)));
        return usage;
      },
    },
  ],
};
