/** The reads of every port. Each resolves with the size of its response, and rejects unless that is a success. */
import { once } from "node:events";
import { get } from "node:http";
import { connect } from "node:net";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { Client, credentials } from "@grpc/grpc-js";
import { encode } from "dns-packet";
import { Payload } from "../../src/gen/nacos/nacos_grpc_service.ts";
import { WatchResponse } from "../../src/gen/weir/v1/discovery.ts";
import { ListInstancesRequest } from "../../src/gen/weir/v1/registry.ts";
import { splitHostPort } from "../../src/shared/core/host-port.ts";
import type { Ports } from "./fleet.ts";

export type Read = () => Promise<number>;

type Field = string | readonly Field[] | undefined;

/** A protobuf message of strings and messages, in the order of their numbers. */
function message(fields: readonly Field[]): Buffer {
  const writer = new BinaryWriter();
  for (const [i, field] of fields.entries()) {
    if (field !== undefined)
      writer.tag(i + 1, 2).bytes(typeof field === "string" ? Buffer.from(field) : message(field));
  }
  return Buffer.from(writer.finish());
}

const same = (bytes: Buffer): Buffer => bytes;

function clientOf(address: string): Client {
  return new Client(address, credentials.createInsecure(), {
    "grpc.max_receive_message_length": -1,
  });
}

function unary(client: Client, path: string, request: Uint8Array): Promise<Buffer> {
  return new Promise((resolve, reject) => {
    client.makeUnaryRequest(path, same, same, Buffer.from(request), (error, response) =>
      response ? resolve(response) : reject(error),
    );
  });
}

/** Reads a stream up to the message that completes its first response. */
async function stream(
  client: Client,
  path: string,
  requests: readonly Buffer[],
  isLast: (bytes: Buffer) => boolean,
): Promise<number> {
  const call = client
    .makeBidiStreamRequest(path, same, same, { deadline: Date.now() + 15_000 })
    .on("error", () => undefined);
  for (const request of requests) call.write(request);
  let size = 0;
  for await (const bytes of call.iterator({ destroyOnReturn: false })) {
    size += bytes.length;
    if (isLast(bytes)) break;
  }
  call.cancel();
  return size;
}

function http(address: string, path: string, headers = { accept: "application/json" }): Read {
  return () =>
    new Promise((resolve, reject) => {
      get(`http://${address}${path}`, { headers }, (response) => {
        let size = 0;
        response.on("data", (bytes: Buffer) => {
          size += bytes.length;
        });
        response.on("end", () =>
          response.statusCode === 200
            ? resolve(size)
            : reject(new Error(`${path}: ${response.statusCode}`)),
        );
      }).on("error", reject);
    });
}

function dns(address: string, type: "A" | "SRV", name: string): Read {
  const query = encode({ type: "query", questions: [{ type, name }] });
  return async () => {
    const socket = connect(splitHostPort(address)).end(
      Buffer.concat([Buffer.from([0, query.length]), query]),
    );
    const response = Buffer.concat(await socket.toArray());
    if (response.readUInt16BE(8) === 0) throw new Error(`${name} has no records`);
    return response.length;
  };
}

function grpcReads(client: Client) {
  const weir =
    (method: string, request: Uint8Array): Read =>
    async () =>
      (await unary(client, `/weir.v1.${method}`, request)).length;
  const of = (service: string) => message(["default", service]);
  const page = (service: string, pageToken: string) =>
    ListInstancesRequest.encode({
      namespace: "",
      service,
      metadata: new Map(),
      pageSize: 100,
      pageToken,
    }).finish();
  const isWhole = (bytes: Buffer): boolean => {
    const { message: update } = WatchResponse.decode(bytes);
    return update?.$case === "update" && update.value.upserts.length > 0 && update.value.lastChunk;
  };
  const watch =
    (service: string): Read =>
    () =>
      stream(
        client,
        "/weir.v1.DiscoveryService/Watch",
        [message([["scale"]]), message([undefined, [undefined, ["default", service]]])],
        isWhole,
      );
  const xds =
    (type: string, name: string): Read =>
    () => {
      const request = message([
        undefined,
        ["scale"],
        name,
        `type.googleapis.com/envoy.config.${type}`,
      ]);
      return stream(
        client,
        "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources",
        [request],
        () => true,
      );
    };
  const ofService = (service: string) => ({
    [`grpc_resolve_${service}`]: weir("DiscoveryService/Resolve", of(service)),
    [`grpc_explain_${service}`]: weir("DiscoveryService/Explain", of(service)),
    [`grpc_traffic_${service}`]: weir("AdminService/GetTraffic", of(service)),
    [`grpc_watch_${service}`]: watch(service),
    [`xds_endpoints_${service}`]: xds("endpoint.v3.ClusterLoadAssignment", `default/${service}`),
  });
  const lists = [
    "RegistryService/ListServices",
    "AdminService/ListTraffic",
    "AdminService/ListAgents",
    "AdminService/ListMembers",
    "AdminService/GetStatus",
    "PolicyService/ListPolicies",
    "ResourceService/ListResourceKinds",
  ];
  return {
    fixed: {
      ...Object.fromEntries(
        lists.map((method) => [`grpc_${method.split("/")[1]}`, weir(method, message([]))]),
      ),
      ...ofService("small"),
      grpc_page_of_large: weir("RegistryService/ListInstances", page("large", "orders-050")),
      xds_cluster_small: xds("cluster.v3.Cluster", "default/small"),
      xds_listener_small: xds("listener.v3.Listener", "small"),
    },
    growing: ofService("large"),
  };
}

async function nacosReads(client: Client) {
  const payload = (type: string, body: object) =>
    Buffer.from(
      Payload.encode({
        metadata: { type },
        body: { typeUrl: "", value: Buffer.from(JSON.stringify(body)) },
      }).finish(),
    );
  const setup = client
    .makeBidiStreamRequest("/BiRequestStream/requestBiStream", same, same)
    .on("error", () => undefined);
  setup.write(payload("ConnectionSetupRequest", {}));
  await once(AbortSignal.timeout(200), "abort");
  const ask =
    (type: string, body: object): Read =>
    async () => {
      const response = await unary(client, "/Request/request", payload(type, body));
      if (!response.includes('"success":true')) throw new Error(`${type}: ${response}`);
      return response.length;
    };
  const query = (serviceName: string) => ask("ServiceQueryRequest", { serviceName });
  return {
    fixed: { nacos_services: ask("ServiceListRequest", {}), nacos_small: query("small") },
    growing: { nacos_large: query("large") },
  };
}

const ADMIN =
  "status metrics services traffic trends events members alarms agents readyz prometheus/targets".split(
    " ",
  );
const ADMIN_OF_SERVICE = ["instances", "endpoints", "traffic"];

const CONSUL = [
  ...["catalog/services", "catalog/service/small", "health/service/small", "health/checks/small"],
  ...[
    "health/node/10.0.0.1",
    "health/state/critical",
    "agent/services",
    "agent/checks",
    "agent/self",
  ],
];
const CONSUL_GROWING = [
  "catalog/nodes",
  "catalog/service/large",
  "health/service/large",
  "health/state/any",
];

const EUREKA = [
  "apps/SMALL",
  "apps/SMALL/small-1",
  "instances/small-1",
  "vips/small",
  "svips/small",
];
const EUREKA_GROWING = ["apps", "apps/LARGE", "vips/large"];

/** By name. The responses of `fixed` have about the same size in every fleet. */
export async function readsAt(
  ports: Ports,
): Promise<Record<"fixed" | "growing", Readonly<Record<string, Read>>>> {
  const pages = (port: "admin" | "consul" | "eureka", prefix: string, paths: readonly string[]) =>
    Object.fromEntries(
      paths.map((path) => [
        `${port}_${path.replace(/\W+/g, "_")}`,
        http(ports[port], `${prefix}${path}`),
      ]),
    );
  const about = (service: string) =>
    pages(
      "admin",
      "/",
      ADMIN_OF_SERVICE.map((page) => `${page}?service=${service}`),
    );
  const [grpc, nacos] = [
    grpcReads(clientOf(ports.listen)),
    await nacosReads(clientOf(ports.nacos)),
  ];
  const zipped = { accept: "application/xml", "accept-encoding": "gzip" };
  return {
    fixed: {
      ...grpc.fixed,
      ...nacos.fixed,
      ...pages("admin", "/", ADMIN),
      ...about("small"),
      ...pages("consul", "/v1/", CONSUL),
      ...pages("eureka", "/eureka/", EUREKA),
      dns_a_small: dns(ports.dns, "A", "small.weir"),
      dns_srv_small: dns(ports.dns, "SRV", "small.weir"),
      // At most 1,000 instances.
      dns_srv_sample_of_large: dns(ports.dns, "SRV", "large.weir"),
    },
    growing: {
      ...grpc.growing,
      ...nacos.growing,
      ...about("large"),
      ...pages("admin", "/", ["findings"]),
      ...pages("consul", "/v1/", CONSUL_GROWING),
      ...pages("eureka", "/eureka/", EUREKA_GROWING),
      eureka_apps_xml_gzip: http(ports.eureka, "/eureka/apps", zipped),
      dns_srv_large: dns(ports.dns, "SRV", "large.weir"),
    },
  };
}
