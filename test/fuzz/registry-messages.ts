/** Valid messages of other registries, which the fuzzer mutates. */

import { RECORDED_ENTRIES } from "../support/third-party/recorded-entries.ts";

const CHECK = {
  HTTP: "http://127.0.0.1:1/health",
  Header: { a: ["b"] },
  Interval: "10s",
  Timeout: 1e9,
  Status: "passing",
};

export const SAMPLE_CONSUL_SERVICE = {
  ID: "a",
  Name: "orders",
  Address: "127.0.0.1",
  Port: 80,
  Tags: ["v1", "a,b"],
  Meta: { team: "shop" },
  Weights: { Passing: 2 },
  Locality: { Region: "eu", Zone: "a" },
  Kind: "",
  Connect: {},
  Check: { TTL: "10s", DeregisterCriticalServiceAfter: "1m" },
  Checks: [
    CHECK,
    { TCP: "127.0.0.1:1", Interval: "1s" },
    { GRPC: "127.0.0.1:1/a", Interval: "1s" },
  ],
};

export const SAMPLE_CONSUL_CHECK = { ...CHECK, ID: "c", Name: "c", ServiceID: "a" };

export const SAMPLE_CONSUL_HEALTH = [
  {
    Node: { Node: "n", Address: "127.0.0.1" },
    Service: { ...SAMPLE_CONSUL_SERVICE, Service: "orders" },
    Checks: [{ Status: "passing", Type: "ttl" }],
  },
];

export const SAMPLE_EUREKA_INSTANCE = {
  instanceId: "a",
  app: "ORDERS",
  hostName: "localhost",
  ipAddr: "127.0.0.1",
  status: "UP",
  vipAddress: "orders",
  secureVipAddress: "orders",
  homePageUrl: "http://localhost/",
  countryId: 1,
  port: { $: 80, "@enabled": "true" },
  securePort: { $: 443, "@enabled": "false" },
  dataCenterInfo: { name: "Amazon", metadata: { "instance-id": "i-1" } },
  leaseInfo: { renewalIntervalInSecs: 5, durationInSecs: 15 },
  metadata: { zone: "a", "management.port": "81" },
};

export const SAMPLE_EUREKA_LIST = {
  applications: { application: [{ name: "ORDERS", instance: [SAMPLE_EUREKA_INSTANCE] }] },
};

const NAME = { namespace: "public", groupName: "DEFAULT_GROUP", serviceName: "orders" };
const INSTANCE = {
  ip: "127.0.0.1",
  port: 80,
  weight: 1,
  healthy: true,
  enabled: true,
  clusterName: "a",
  metadata: { team: "shop" },
};

export const SAMPLE_NACOS_REQUESTS = Object.entries({
  InstanceRequest: { ...NAME, type: "registerInstance", instance: INSTANCE },
  BatchInstanceRequest: { ...NAME, instances: [INSTANCE, { ...INSTANCE, port: 81 }] },
  SubscribeServiceRequest: { ...NAME, subscribe: true, clusters: "a" },
  ServiceQueryRequest: { ...NAME, cluster: "a", healthyOnly: true },
  ServiceListRequest: { ...NAME, pageNo: 1, pageSize: 10 },
});

/** Sample entries, keyed by format name. */
export const SAMPLE_STORE_ENTRIES = {
  "grpc-go": { Op: 0, Addr: "127.0.0.1:80", Metadata: { team: "shop" } },
  curator: { name: "orders", id: "a", address: "127.0.0.1", port: 80, payload: { team: "shop" } },
  "go-zero": "127.0.0.1:80",
  kratos: JSON.parse(RECORDED_ENTRIES.kratos.value),
  spring: JSON.parse(RECORDED_ENTRIES.spring.value),
  dubbo: JSON.parse(RECORDED_ENTRIES.dubbo.value),
  serverset: { serviceEndpoint: { host: "127.0.0.1", port: 80 }, status: "ALIVE" },
  consul: { ...SAMPLE_CONSUL_SERVICE, Checks: ["ttl"] },
  eureka: SAMPLE_EUREKA_INSTANCE,
};
