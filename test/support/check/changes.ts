import type { ServerProcessState, StateDirectoryState } from "../../../src/api/server.ts";
import type {
  AgentAdminFacts,
  CheckFacts,
  ConnectionFacts,
} from "../../../src/apps/cli/check/facts.ts";
import type { PortProbeResult } from "../../../src/diagnosis/check-probe.ts";
import type { NatsServerFacts } from "../../../src/diagnosis/facts.ts";
import type {
  BusSummary,
  ClusterMember,
  ClusterSummary,
} from "../../../src/replication/cluster-status.ts";
import type { MeshErrorCode } from "../../../src/shared/core/mesh-error.ts";
import type { PolicyStoreState } from "../../../src/shared/nats/policy-store.ts";
import { aBusSummary, aClusterMember, aClusterSummary } from "./cluster.ts";
import {
  aCertificate,
  aNatsServer,
  aNatsStoreState,
  anAgent,
  anAgentAdminFacts,
  anInstanceListing,
  aServerState,
  aService,
} from "./facts.ts";

/** A function that changes the `weir check` facts of a healthy mesh to simulate a fault. */
export type FactsChange = (well: CheckFacts) => CheckFacts;

export const withTarget =
  (of: Partial<ConnectionFacts>): FactsChange =>
  (well) => ({ ...well, target: { ...well.target, ...of } });

export const withFailedCall = (
  code: MeshErrorCode,
  kind: PortProbeResult["kind"],
  of: Partial<ConnectionFacts> = {},
): FactsChange =>
  withTarget({ failure: { code, message: "no" }, port: { kind, detail: "so" }, ...of });

export const withCertificate = (of: Parameters<typeof aCertificate>[0]): FactsChange =>
  withTarget({ certificate: aCertificate(of) });

export const withServer =
  (of: Parameters<typeof aServerState>[0]): FactsChange =>
  (well) => ({ ...well, server: aServerState(of) });

export const withStateDirectory = (of: Partial<StateDirectoryState>): FactsChange =>
  withServer({
    stateDirectory: { path: "/state", freeBytes: 5e10, totalBytes: 1e11, problem: "", ...of },
  });

export const withProcessState = (of: Partial<ServerProcessState>): FactsChange =>
  withServer({
    process: {
      eventLoopLagMs: 1,
      isOverloaded: false,
      heapUsedBytes: 1e6,
      heapLimitBytes: 1e9,
      containerLimitBytes: 0,
      openFiles: 10,
      openFilesLimit: 65_536,
      ...of,
    },
  });

export const withPolicyStore = (of: Partial<PolicyStoreState>): FactsChange =>
  withServer({ policyStore: aNatsStoreState(of) });

export const withNatsServer =
  (of: Partial<NatsServerFacts>): FactsChange =>
  (well) => ({ ...well, natsServers: [aNatsServer(of)] });

export const withCluster =
  (of: Partial<ClusterSummary>): FactsChange =>
  (well) => ({ ...well, cluster: aClusterSummary(of) });

export const withBus = (of: Partial<BusSummary>): FactsChange =>
  withCluster({ bus: aBusSummary(of) });

/** Changes the second of two replicas. */
export const withMember = (of: Partial<ClusterMember>): FactsChange =>
  withCluster({ members: [...aClusterSummary().members.slice(0, 1), aClusterMember(of)] });

export const withAgents =
  (...list: readonly Parameters<typeof anAgent>[0][]): FactsChange =>
  (well) => ({ ...well, agents: list.map((of) => anAgent(of)) });

export const withServices =
  (...list: NonNullable<CheckFacts["services"]>): FactsChange =>
  (well) => ({ ...well, services: list });

export const withOrders = (
  ...list: readonly Parameters<typeof anInstanceListing>[0][]
): FactsChange => withServices(aService(list.map((of) => anInstanceListing(of))));

export const withAgentPages =
  (of: Partial<AgentAdminFacts>): FactsChange =>
  (well) => ({
    ...well,
    agent: well.agent && { ...well.agent, pages: anAgentAdminFacts(of) },
  });

export const withLocalInstance = (status: string, health: string): FactsChange =>
  withAgentPages({ instances: [{ key: "default/orders/a", status, health, detail: "why so" }] });

/** A fault, and the finding that it must produce. */
export interface CheckFaultCase {
  readonly id: string;
  readonly change: FactsChange;
  readonly says: RegExp;
  readonly mends: RegExp;
  readonly severity?: string;
}
