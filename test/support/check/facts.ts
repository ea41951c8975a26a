import type {
  AgentSummary,
  InstanceListing,
  ServerStatusResponse,
} from "../../../src/api/control-plane-api.ts";
import type { AgentAdminFacts, CheckFacts } from "../../../src/apps/cli/check/facts.ts";
import type { CertificateFacts } from "../../../src/diagnosis/check-probe.ts";
import type { NatsServerFacts, ServiceFacts } from "../../../src/diagnosis/facts.ts";
import { NO_LOCALITY } from "../../../src/shared/core/instance.ts";
import type { PolicyStoreState } from "../../../src/shared/nats/policy-store.ts";
import { FakeControlPlaneApi } from "../cli/fake-control-plane-api.ts";
import { anInstance } from "../registry/builders.ts";
import { aClusterSummary } from "./cluster.ts";

/** The time at which checks run in tests, milliseconds since 1970. */
export const CHECK_TIME_MS = 1_700_000_000_000;
const DAY_MS = 86_400_000;

/** Returns the `weir check` facts of a healthy mesh. */
export function healthyFacts(): CheckFacts {
  return {
    cliVersion: "1.0.0",
    wallMs: CHECK_TIME_MS,
    target: {
      address: "127.0.0.1:7400",
      flags: "",
      usesTls: true,
      hasToken: true,
      failure: undefined,
      port: undefined,
      httpVersionPage: "",
      certificate: aCertificate(),
    },
    clock: { offsetMs: 20, uncertaintyMs: 5 },
    server: aServerState(),
    cluster: aClusterSummary(),
    natsServers: [aNatsServer()],
    adminPort: {
      address: "127.0.0.1:7401",
      port: { kind: "http1", detail: "it speaks HTTP/1.1" },
      isWeir: true,
    },
    agents: [anAgent()],
    causes: { services: new Map(), machines: [], paths: [] },
    regions: [],
    maintenance: [],
    reported: {
      instances: [],
      closedPorts: [],
      saveErrors: [],
      setupWarnings: [],
      dockerProblems: [],
      backupMoves: [],
      omittedCount: 0,
      unknownNames: [],
    },
    externalServices: [],
    services: [aService([anInstanceListing({ id: "a" }), anInstanceListing({ id: "b" })])],
    agent: {
      address: "127.0.0.1:15000",
      isAsked: false,
      port: { kind: "http1", detail: "it speaks HTTP/1.1" },
      pages: anAgentAdminFacts(),
      asksForToken: false,
    },
    alarms: { alarms: [], channels: [], isSending: true },
    callers: [],
    callerSupport: { differences: [], isPartial: false },
    kubernetes: {
      server: "https://k.test",
      failure: undefined,
      accounts: [],
      podsWithoutAgent: [],
    },
    takenPorts: [],
  };
}

export function aCertificate(of: Partial<CertificateFacts> = {}): CertificateFacts {
  return {
    subject: "weir",
    issuer: "our CA",
    names: "IP Address:127.0.0.1",
    validFromMs: CHECK_TIME_MS - 80 * DAY_MS,
    validUntilMs: CHECK_TIME_MS + 90 * DAY_MS,
    hostProblem: "",
    trustProblem: "",
    ...of,
  };
}

export function aServerState(of: Partial<ServerStatusResponse> = {}): ServerStatusResponse {
  return { ...new FakeControlPlaneApi().state, policyStore: aNatsStoreState(), ...of };
}

export function aNatsStoreState(of: Partial<PolicyStoreState> = {}): PolicyStoreState {
  return {
    kind: "nats",
    where: "weir-policies",
    isWritable: of.problem === undefined,
    problem: "",
    note: "",
    copies: { wanted: 3, current: 3, serverCount: 3 },
    ...of,
  };
}

export function aNatsServer(of: Partial<NatsServerFacts> = {}): NatsServerFacts {
  return {
    address: "10.0.0.9:8222",
    version: "2.15.3",
    hasJetStream: true,
    syncsAlways: true,
    syncIntervalMs: 120_000,
    storageShare: 0.1,
    ...of,
  };
}

export function anAgent(of: Partial<AgentSummary> = {}): AgentSummary {
  return {
    replicaId: "one",
    id: "web-1",
    peer: "127.0.0.1:40000",
    isDataPlane: true,
    state: "synced",
    subscriptionCount: 1,
    version: 3,
    lagMs: 0,
    softwareVersion: "1.0.0",
    locality: NO_LOCALITY,
    lastRejection: "",
    connectedMs: 1_000,
    versionsBehind: 0,
    ...of,
  };
}

/** An instance of `default/orders` as the control plane lists it. */
export function anInstanceListing(
  of: Parameters<typeof anInstance>[0] & Partial<Omit<InstanceListing, "instance">> = {},
): InstanceListing {
  const { state, effectiveWeight, isDraining, leaseRemainingMs, defaults, ...rest } = of;
  const instance = anInstance(rest);
  return {
    instance,
    state: state ?? "healthy",
    effectiveWeight: effectiveWeight ?? instance.weight,
    isDraining: isDraining ?? false,
    isInMaintenance: of.isInMaintenance ?? false,
    leaseRemainingMs: leaseRemainingMs ?? 12_000,
    sessionId: "s",
    registeredAtMs: CHECK_TIME_MS,
    operatorRevision: 0,
    isUnannounced: false,
    defaults,
  };
}

export function aService(
  instances: readonly InstanceListing[] | undefined,
  of: Partial<ServiceFacts> = {},
): ServiceFacts {
  return {
    namespace: "default",
    name: "orders",
    protocol: "http1",
    policy: "least_request",
    instanceCount: instances?.length ?? 2,
    healthyCount: instances?.filter(({ state }) => state === "healthy").length ?? 2,
    hasConflictingDefaults: false,
    instances,
    ...of,
  };
}

export function anAgentAdminFacts(of: Partial<AgentAdminFacts> = {}): AgentAdminFacts {
  return {
    id: "web-1",
    version: "1.0.0",
    isReady: true,
    whyNotReady: "",
    controlPlane: { isConnected: true, address: "127.0.0.1:7400", problem: "" },
    services: [
      { service: "default/orders", origin: "live", ageMs: 10, unknownPolicy: "", problem: "" },
    ],
    instances: [{ key: "default/orders/a", status: "registered", health: "healthy", detail: "" }],
    listener: { address: "127.0.0.1:15001", port: { kind: "http1", detail: "it speaks HTTP/1.1" } },
    certificates: [
      { file: "shop.crt", validFromMs: 0, expiresAtMs: CHECK_TIME_MS + 15 * 86_400_000 },
    ],
    isOverloaded: false,
    openFiles: { count: 0, limit: 0 },
    retries: [{ service: "default/orders", made: 100, refused: 1 }],
    ...of,
  };
}
