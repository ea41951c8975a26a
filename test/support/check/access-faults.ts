import type { ServiceCallers } from "../../../src/api/callers.ts";
import type { RegistrationId } from "../../../src/shared/core/names.ts";
import { type CheckFaultCase, type FactsChange, withOrders as instances } from "./changes.ts";
import { aClusterSummary } from "./cluster.ts";
import { withReported } from "./status-faults.ts";

export function orders(of: Partial<ServiceCallers>): FactsChange {
  const none = { callers: [], openPorts: [], plaintextInstances: [], plaintextCount: 0 };
  const service = {
    namespace: "default",
    service: "orders",
    mode: "",
    hasRules: false,
    isAudit: false,
    isIsolated: false,
    isClosedByDefault: false,
    isStrict: false,
    unguardedInstances: [],
    unconfirmedCount: 0,
    unconfirmedInstances: [],
    bypasses: [],
    bypassCount: 0,
    firewalledCount: 0,
  };
  return (well) => ({ ...well, callers: [{ ...service, ...none, unguardedCount: 0, ...of }] });
}

export const ACCESS_FAULT_CASES: readonly CheckFaultCase[] = [
  {
    id: "program-port-open",
    change: orders({ openPorts: ["o-1 at 0.0.0.0:8080"] }),
    says: /o-1 at 0\.0\.0\.0:8080/,
    mends: /127\.0\.0\.1/,
  },
  {
    id: "access-not-enforced",
    change: orders({ hasRules: true, unguardedCount: 2 }),
    says: /2 instances without mutual TLS/,
    mends: /weir token create --service default.orders/,
  },
  {
    id: "access-not-enforced",
    change: orders({ isIsolated: true, unguardedCount: 1, unguardedInstances: ["o-1"] }),
    says: /1 instance without mutual TLS: o-1/,
    mends: /weir token create/,
  },
  {
    id: "access-not-confirmed",
    change: orders({ isIsolated: true, unconfirmedCount: 1, unconfirmedInstances: ["o-1"] }),
    says: /1 instance that may accept every caller: o-1/,
    mends: /--inbound auto/,
  },
  {
    id: "mesh-access-ignored",
    change: (well) => ({
      ...orders({ isClosedByDefault: true })(well),
      cluster: {
        ...(well.cluster ?? aClusterSummary()),
        waiting: [{ capability: "mesh-access", replicaIds: ["two"], message: "" }],
      },
    }),
    says: /ignores the resource/,
    mends: /upgrade/,
  },
  {
    id: "plaintext-in-strict",
    change: orders({ isStrict: true, plaintextCount: 1, plaintextInstances: ["o-1"] }),
    says: /1 instance in plaintext: o-1/,
    mends: /mode: permissive/,
  },
  {
    id: "callers-look-local",
    change: instances(
      { id: "a", metadata: new Map([["weir-source", "loopback"]]) },
      { id: "b", metadata: new Map([["weir-source", "10.0.0.7"]]) },
    ),
    says: /from 127\.0\.0\.1 at a\.$/,
    mends: /--source-address/,
  },
  {
    id: "callers-look-local",
    change: (well) =>
      orders({ hasRules: true, isAudit: true })(
        instances({ id: "a", metadata: new Map([["weir-source", "loopback"]]) }, { id: "b" })(well),
      ),
    says: /at a/,
    mends: /Access/,
  },
  {
    id: "port-not-http",
    change: (well) => {
      const facts = instances(
        { id: "a", registrationId: "r" as RegistrationId },
        { id: "b" },
      )(well);
      const protocolMismatch = { port: 443, evidence: "expects TLS" };
      const report = {
        agentId: "a",
        service: "default/orders",
        instanceId: "a",
        registrationId: "r",
      };
      return withReported({ instances: [{ ...report, protocolMismatch }] })(facts);
    },
    says: /port 443 expects TLS/,
    mends: /--protocol tcp/,
  },
];
