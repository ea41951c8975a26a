/** Reads of the gRPC API, and Prometheus' service discovery. */
import { ResolveRequest } from "../../../src/gen/weir/v1/discovery.ts";
import {
  ListInstancesRequest,
  ListInstancesResponse,
  ListServicesRequest,
  ListServicesResponse,
} from "../../../src/gen/weir/v1/registry.ts";
import { expectAll, expectExactly } from "../answers.ts";
import { encoded } from "../clients/api.ts";
import { http } from "../clients/http.ts";
import { simpleListOnce, watchOnce } from "../clients/watch.ts";
import type { Row } from "../row.ts";
import { addressesOf, idsOf, namesOf } from "../setup/catalog.ts";
import type { Mesh } from "../setup/mesh.ts";
import { readOfAll, readOfLarge, readOfOne } from "./shapes.ts";

export const GRPC_ROWS: readonly Row<Mesh>[] = [
  readOfOne(
    "grpc_resolve",
    ({ api }, { name }) =>
      api.read("DiscoveryService/Resolve", encoded(ResolveRequest, { service: name })),
    (answer, service) => expectExactly(answer, addressesOf(service)),
  ),
  readOfOne(
    "grpc_watch",
    ({ api }, { name }) => watchOnce(api, [name]),
    (answer, service) => expectExactly(answer, addressesOf(service)),
  ),
  readOfOne(
    "grpc_simple_list",
    ({ api }, { name }) => simpleListOnce(api, name),
    (answer, service) => expectExactly(answer, addressesOf(service)),
  ),
  readOfLarge(
    "grpc_simple_list_large",
    ({ api }, { name }) => simpleListOnce(api, name),
    (answer, service) => expectExactly(answer, addressesOf(service, "v1")),
  ),
  readOfAll(
    "grpc_watch_all",
    ({ api, catalog }) => watchOnce(api, namesOf(catalog.all), true),
    (answer, _, { catalog }) => expectAll(answer, catalog.all.flatMap(idsOf)),
  ),
  readOfAll("grpc_list_services", ({ api }) =>
    api.readPages("RegistryService/ListServices", ListServicesRequest, ListServicesResponse),
  ),
  readOfLarge(
    "grpc_list_instances_large",
    ({ api }, { name }) =>
      api.readPages("RegistryService/ListInstances", ListInstancesRequest, ListInstancesResponse, {
        service: name,
      }),
    (answer, service) => expectAll(answer, idsOf(service)),
  ),
  readOfAll("prometheus_targets", ({ replica }) => http(replica.admin, "/prometheus/targets")),
];
