import { type CheckFaultCase, withAgents, withOrders, withServices } from "./changes.ts";
import { anInstanceListing, aService } from "./facts.ts";

function withExternal(name: string, isTls: boolean): CheckFaultCase["change"] {
  const endpoints = [
    { id: "api:80", address: "api:80", isTls, weight: 1, priority: 0, metadata: {} },
  ];
  return (facts) => ({
    ...facts,
    externalServices: [{ namespace: "default", name, protocol: "http1", endpoints }],
  });
}

export const SERVICE_FAULT_CASES: readonly CheckFaultCase[] = [
  {
    id: "loopback-address",
    change: withAgents({ peer: "10.0.0.9:1234" }),
    says: /a, b at 127\.0\.0\.1, but agent web-1 connects from 10\.0\.0\.9/,
    mends: /register orders/,
  },
  {
    id: "external-plaintext",
    change: withExternal("payments", false),
    says: /plaintext to api:80/,
    mends: /use https/,
  },
  {
    id: "external-with-instances",
    change: withExternal("orders", true),
    says: /hides 2 registered instances/,
    mends: /delete externalservice orders/,
  },
  { id: "nothing-registered", change: withServices(), says: /No instance/, mends: /weir register/ },
  {
    id: "service-without-endpoints",
    change: withOrders({ id: "a", state: "unhealthy" }, { id: "b", state: "unhealthy" }),
    says: /2 instances and none is healthy: a, b/,
    mends: /^curl -v http:.*repair the application/,
  },
  {
    id: "instance-unhealthy",
    change: withOrders({ id: "a", state: "unhealthy" }, { id: "b" }),
    says: /unhealthy instances \(1 of 2\): a/,
    mends: /^curl -v http:.*repair the application/,
  },
  {
    id: "service-empty",
    change: withServices(aService([])),
    says: /left or expired/,
    mends: /register orders/,
  },
  {
    id: "all-suspect",
    change: withOrders({ id: "a", state: "suspect" }, { id: "b", state: "suspect" }),
    says: /none is sending heartbeats: a, b/,
    mends: /evict orders a/,
  },
  {
    id: "last-endpoint-draining",
    change: withOrders({ id: "a", isDraining: true }, { id: "b", state: "unhealthy" }),
    says: /is draining: a/,
    mends: /undrain orders a/,
  },
  {
    id: "in-maintenance",
    change: (well) => ({
      ...well,
      maintenance: [
        {
          target: { machine: "10.0.0.7", namespace: "", service: "", instanceId: "" },
          addresses: [],
          reason: "new disk",
          startedBy: "ana",
          startedAt: new Date(well.wallMs - 7_200_000),
          instances: [],
          instanceCount: 2,
        },
      ],
    }),
    says: /for 2h.* with 2 instances, started by ana: "new disk"/,
    mends: /weir maintenance end 10.0.0.7/,
  },
  {
    id: "lease-overdue",
    change: withOrders({ id: "a", leaseRemainingMs: 4_000 }, { id: "b" }),
    says: /overdue for 1 of 2 instances: a/,
    mends: /evict orders a/,
  },
  {
    id: "conflicting-defaults",
    change: withServices(
      aService(
        [
          anInstanceListing({ id: "a", defaults: { protocol: "http1", policy: "least_request" } }),
          anInstanceListing({ id: "b", defaults: { protocol: "grpc", policy: "" } }),
        ],
        { hasConflictingDefaults: true },
      ),
    ),
    says: /a: http1\/least_request; b: grpc\/the agent's policy\)\. The defaults in effect are http1\/least_request/,
    mends: /defaults: \{ protocol: http1, policy: least_request \}/,
  },
  {
    id: "unknown-policy",
    change: withServices(
      aService([anInstanceListing(), anInstanceListing({ id: "b" })], { policy: "round_robbin" }),
    ),
    says: /round_robbin/,
    mends: /policy: round_robin/,
  },
  {
    id: "single-instance",
    change: withOrders({ id: "a" }),
    says: /only/,
    mends: /register orders/,
  },
  {
    id: "backups-only",
    change: withOrders({ id: "a", priority: 1 }, { id: "b", priority: 2 }),
    says: /is 1/,
    mends: /--priority 0/,
  },
  {
    id: "no-weight",
    change: withOrders({ id: "a", weight: 0 }, { id: "b", weight: 0 }),
    says: /weight 0/,
    mends: /weir weight orders \S+ 100/,
  },
];
