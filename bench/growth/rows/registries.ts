/** The clients of DNS, Consul, Eureka and Nacos. They follow no Route, so the replica applies it to their lists. */
import { expectAmong, expectExactly, expectText } from "../answers.ts";
import { dns } from "../clients/dns.ts";
import { http } from "../clients/http.ts";
import { RHYTHMS, type Row } from "../row.ts";
import { addressesOf, type Service } from "../setup/catalog.ts";
import type { Mesh } from "../setup/mesh.ts";
import { readOfAll, readOfLarge, readOfOne } from "./shapes.ts";

const hasItsAddresses = (answer: string, service: Service): void =>
  expectExactly(answer, addressesOf(service));

const hasOnlyFirstVersion = (answer: string, service: Service): void =>
  expectExactly(answer, addressesOf(service, "v1"));

const lookUp = (type: "A" | "SRV") => (mesh: Mesh, service: Service) =>
  dns(mesh.at("dns").address, type, `${service.name}.weir`);

const page = (port: string, path: (name: string) => string) => (mesh: Mesh, service: Service) =>
  http(mesh.at(port).address, path(service.name), { headers: { accept: "application/json" } });

const consulHealth = page("consul", (name) => `/v1/health/service/${name}?passing`);
const nacosInstances = page(
  "nacos-http",
  (name) => `/nacos/v1/ns/instance/list?serviceName=${name}`,
);

export const DNS_ROWS: readonly Row<Mesh>[] = [
  readOfOne("dns_a", lookUp("A"), hasItsAddresses),
  readOfOne("dns_srv", lookUp("SRV"), hasItsAddresses),
  {
    // A datagram holds the same number of addresses in both sizes.
    ...readOfLarge("dns_a_of_large", lookUp("A"), (answer, service) =>
      expectAmong(answer, addressesOf(service, "v1")),
    ),
    kind: "flat",
    rhythm: RHYTHMS.read,
  },
];

export const REGISTRY_ROWS: readonly Row<Mesh>[] = [
  readOfOne("consul_health", consulHealth, hasItsAddresses),
  readOfLarge("consul_health_large", consulHealth, hasOnlyFirstVersion),
  readOfAll(
    "consul_catalog",
    page("consul", () => "/v1/catalog/services"),
  ),
  readOfOne(
    "consul_register",
    async (mesh, service) => {
      const Meta = { build: String(mesh.nextEdition()) };
      const [Address, Port] = [addressesOf(service)[0], service.instances[0]?.ports[0]?.port];
      const body = JSON.stringify({ Name: "from-consul", Address, Port, Meta });
      await http(mesh.at("consul").address, "/v1/agent/service/register", { method: "PUT", body });
      return consulHealth(mesh, { name: "from-consul", instances: [] });
    },
    (answer, service) => expectText(answer, addressesOf(service)[0] ?? ""),
  ),
  readOfOne(
    "eureka_app",
    page("eureka", (name) => `/eureka/apps/${name.toUpperCase()}`),
    hasItsAddresses,
  ),
  readOfAll(
    "eureka_apps",
    page("eureka", () => "/eureka/apps"),
  ),
  readOfOne("nacos_instances", nacosInstances, hasItsAddresses),
  readOfLarge("nacos_instances_large", nacosInstances, hasOnlyFirstVersion),
  readOfAll(
    "nacos_services",
    page("nacos-http", () => "/nacos/v1/ns/service/list?pageNo=1&pageSize=10000"),
  ),
];
