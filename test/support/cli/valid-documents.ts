/** Valid settings of every program and valid resources of every kind, into which tests introduce mistakes. */
import type { z } from "zod";
import { agentConfigFrom, SETTINGS_SCHEMAS } from "../../../src/apps/agent/config.ts";
import { gatewayConfigFrom, gatewaySchema } from "../../../src/apps/agent/gateway/config.ts";
import { parseResources } from "../../../src/apps/cli/resources/documents.ts";
import {
  alarmSettingsSchema,
  parseAlarmSettings,
} from "../../../src/apps/control-plane/alarms/settings.ts";
import {
  serverConfigFrom,
  schema as serverSchema,
} from "../../../src/apps/control-plane/config.ts";
import { RESOURCE_KINDS } from "../../../src/apps/control-plane/features.ts";
import { checkSpec } from "../../../src/apps/control-plane/resources/specs.ts";
import { devConfigFrom } from "../../../src/apps/dev/config.ts";
import { controllerConfigFrom, controllerSchema } from "../../../src/apps/kubernetes/config.ts";
import { meshConfigFrom } from "../../../src/apps/library/options.ts";
import { parseGateways } from "../../../src/routing/schema/gateway-document.ts";
import { parsePolicies } from "../../../src/routing/schema/policy-document.ts";
import { invalidArgument } from "../../../src/shared/core/violations.ts";

export interface ValidDocument {
  readonly name: string;
  readonly content: object;
  /** The schema of all fields, including those that `content` leaves out. */
  readonly schema?: z.ZodType;
  /** Reads JSON text as the product does. @throws MeshError */
  read(text: string): unknown;
}

/** The mappings below whose keys users choose, so that no key is a mistake. */
export const FREE_MAPPINGS: readonly string[] = [
  "metadata",
  "subset",
  "match",
  "set",
  "headers",
  "to",
  "spec",
];

const inputOf = (text: string) => ({
  flags: {},
  env: {},
  file: { path: "a.yaml", text },
  filePath: "a.yaml",
  fileText: text,
});

const proxy = {
  controlPlane: ["127.0.0.1:7400"],
  locality: { region: "eu", zone: "a" },
  retries: { attempts: 1, budgetPercent: 10 },
  timeouts: { request: "5s" },
  services: [{ name: "orders", policy: "peak_ewma", timeout: "3s" }],
};

const agent = {
  ...proxy,
  accessLog: "errors",
  routes: [{ pathPrefix: "/orders", service: "orders", stripPrefix: true }],
  tcp: [{ listen: "127.0.0.1:5432", service: "postgres" }],
  instances: [
    {
      service: "web",
      port: 8080,
      metadata: { version: "v1" },
      probe: { http: "/healthz", rise: 1 },
    },
    {
      service: "api",
      ports: [
        { name: "grpc", port: 8081, protocol: "grpc" },
        { name: "admin", port: 8082 },
      ],
    },
  ],
};

const version = { version: "v1" };
const matches = [{ host: "a.test", path: { prefix: "/a" } }];

const SPECS: Readonly<Record<string, object>> = {
  Policy: { balancing: "peak_ewma", weights: "auto", slowStart: "30s" },
  Weights: { labels: [{ match: version, weight: 10 }] },
  Route: {
    backends: [{ subset: version, weight: 1 }],
    guards: [{ name: "office", matches, networks: { allow: ["10.0.0.0/8"] } }],
    errorPages: [{ statuses: [503], body: "Sorry." }],
    rules: [
      {
        matches: [{ method: "GET", headers: { beta: { present: true } } }],
        retries: { attempts: 1, on: [503] },
        fault: { delay: { duration: "1s", percent: 1 } },
        mirror: { service: "shadow" },
        externalAuth: { service: "login" },
        requestHeaders: { set: { a: "b" } },
      },
    ],
  },
  Limits: {
    rates: [{ name: "all", perSecond: 10, matches, at: "callers" }],
    concurrency: { max: 5, wait: "1s" },
  },
  Access: { audit: true, allow: [{ callers: ["web"], methods: ["GET"], paths: ["/a"] }] },
  MeshAccess: { default: "deny" },
  NamespaceAccess: {
    exceptions: [{ callers: ["staging/*"], anonymous: true, services: ["orders"] }],
  },
  Region: {
    export: ["orders", "shop/*"],
    callers: ["web"],
    failover: ["orders"],
    priority: 2,
    addresses: ["cp.example.com:7400"],
    relay: "relay.example.com:15443",
  },
  Maintenance: {
    machine: "10.0.0.7",
    reason: "",
    startedBy: "ana",
    startedAt: "2026-01-01T00:00:00Z",
  },
  Mirror: { paths: ["orders=shop"] },
  BackendTls: { serverName: "api.example.com" },
  ExternalService: {
    endpoints: [
      "https://api.example.com",
      { url: "https://eu.example.com", weight: 1, priority: 1, metadata: { area: "eu" } },
    ],
  },
  Rights: {
    grants: [{ to: ["reader/ann"], verbs: ["tap"], on: ["*"] }],
    quotas: [{ for: ["service/*"], instances: 5 }],
    discovery: "mesh",
  },
  Rollout: {
    to: version,
    steps: [10, 100],
    stepTimeMs: 60_000,
    stepTimeoutMs: 600_000,
    errorIncrease: 1,
    latencyRatio: 2,
    state: "paused",
    step: 0,
    startedAtMs: 1,
    changedAtMs: 1,
  },
};

export const VALID_DOCUMENTS: readonly ValidDocument[] = [
  {
    name: "agent",
    content: agent,
    schema: SETTINGS_SCHEMAS.agent[1],
    read: (text) => agentConfigFrom(inputOf(text)),
  },
  {
    name: "machine agent",
    content: { ...proxy, programs: [{ service: "web", port: 8080, health: "/healthz" }] },
    read: (text) => agentConfigFrom(inputOf(text)),
  },
  {
    name: "dev",
    content: { instances: agent.instances },
    read: (text) => devConfigFrom(inputOf(text)),
  },
  { name: "library", content: proxy, read: (text) => meshConfigFrom(JSON.parse(text), {}) },
  {
    name: "gateway",
    content: { ...proxy, route: "edge", http: "127.0.0.1:8080", maxConnections: 100 },
    schema: gatewaySchema,
    read: (text) => gatewayConfigFrom(inputOf(text)),
  },
  {
    name: "server",
    content: {
      listen: "127.0.0.1:7400",
      retention: "1h",
      logFormat: "json",
      tls: { cert: "a.crt", key: "a.key" },
    },
    schema: serverSchema,
    read: (text) => serverConfigFrom(inputOf(text)),
  },
  {
    name: "kubernetes",
    content: { context: "test", gatewayApi: true, controlPlaneTls: { ca: "ca.crt" } },
    schema: controllerSchema,
    read: (text) => controllerConfigFrom(inputOf(text)),
  },
  {
    name: "alarms",
    content: {
      groupWait: "5s",
      webhook: { url: "https://a.test/hook", severity: "error" },
      email: { server: "a.test:25", from: "weir@a.test", to: ["ann@a.test"] },
      rules: { "route-guard-bypassed": { for: "1m" } },
    },
    schema: alarmSettingsSchema,
    read: (text) => parseAlarmSettings(inputOf(text).file),
  },
  {
    name: "Envoy gateway file",
    content: {
      gateway: "edge",
      listen: "127.0.0.1:8080",
      tls: { certificate: "a.crt", key: "a.key" },
      routes: [{ service: "web" }],
    },
    read: (text) => parseGateways("a.yaml", text),
  },
  {
    name: "policy file",
    content: { service: "web", namespace: "shop", balancing: "peak_ewma" },
    read: (text) => parsePolicies("a.yaml", text, "default"),
  },
  {
    name: "resource file",
    content: { kind: "Policy", name: "web", spec: {} },
    read: (text) => parseResources([inputOf(text).file], [], "default"),
  },
  ...RESOURCE_KINDS.filter(({ scope }) => scope !== "internal").map((kind) => ({
    name: kind.name,
    content: SPECS[kind.name] ?? { "add an example of this kind": true },
    schema: kind.schema,
    read(text: string): void {
      const result = checkSpec(kind, text);
      if (typeof result !== "string") throw invalidArgument(result);
    },
  })),
];
