import type { AlarmReport } from "../../../src/api/alarms.ts";
import type {
  AgentSummary,
  ApiResponse,
  ControlPlaneApi,
  DrainReport,
  InstanceListing,
  ServerStatusResponse,
  ServiceSummary,
} from "../../../src/api/control-plane-api.ts";
import type { Diagnosis } from "../../../src/api/finding.ts";
import type { TrafficDetail } from "../../../src/api/traffic.ts";
import type { Registration } from "../../../src/client/attach-source.ts";
import {
  type ClusterSummary,
  STANDALONE_CLUSTER_SUMMARY,
} from "../../../src/replication/cluster-status.ts";
import { MeshError } from "../../../src/shared/core/mesh-error.ts";
import { FakePolicyApi } from "./fake-policy-api.ts";

type Writable<T> = { -readonly [Name in keyof T]: T[Name] };

const REMOVED = { registrationId: "r1" };

/** A fake API that returns the responses set by the test, and records all calls. */
export class FakeControlPlaneApi implements ControlPlaneApi {
  readonly calls: string[] = [];
  readonly policies = new FakePolicyApi();
  /** A stub: the identity API is tested against real servers. */
  readonly identity = {} as ControlPlaneApi["identity"];
  readonly rights = {
    getCaller: async (_request) => this.#answer("probe", {}),
  } as ControlPlaneApi["rights"];
  readonly resources: ControlPlaneApi["resources"] = {
    ...({} as ControlPlaneApi["resources"]),
    listResources: async () => ({ resources: [] }),
    getResource: () => Promise.reject(new MeshError("RESOURCE_NOT_FOUND", "no such resource")),
  };
  readonly rollouts = {} as ControlPlaneApi["rollouts"];
  readonly routes = {
    explainRoute: ({ path }) => Promise.resolve({ steps: [], path, redirect: "" }),
    reviewCallers: () => Promise.resolve({ differences: [], truncated: false, otherReplicas: [] }),
    reviewRoute: () => Promise.resolve({ warnings: [], otherReplicas: [] }),
  } satisfies ControlPlaneApi["routes"];
  /** Fails by default, so that commands fall back to the local agents. */
  taps: ControlPlaneApi["taps"] = {
    tap: () => Promise.reject(new MeshError("INTERNAL", "no tap is set up")),
  };
  status: ControlPlaneApi["status"] = {
    getReportedStatus: async () => ({
      instances: [],
      closedPorts: [],
      saveErrors: [],
      setupWarnings: [],
      dockerProblems: [],
      backupMoves: [],
      omittedCount: 0,
      unknownNames: [],
    }),
  };
  readonly maintenance: ControlPlaneApi["maintenance"] = {
    ...({} as ControlPlaneApi["maintenance"]),
    listMaintenance: async () => ({ records: [] }),
  };
  readonly regions: ControlPlaneApi["regions"] = {
    ...({} as ControlPlaneApi["regions"]),
    listRegions: async () => ({ regions: [] }),
    listImports: async () => ({ imports: [] }),
  };
  readonly backups = {} as ControlPlaneApi["backups"];
  readonly gateways = {} as ControlPlaneApi["gateways"];
  readonly registrations: Registration[] = [];
  /** While set, every registration fails with this error. */
  refusal: MeshError | undefined;
  /** While set, all calls fail with this error. */
  failure: MeshError | undefined;
  services: ServiceSummary[] = [];
  instances: InstanceListing[] = [];
  agents: AgentSummary[] = [];
  diagnosis: Diagnosis = {
    findings: [],
    checked: [],
    notChecked: [],
    serviceCount: 0,
    instanceCount: 0,
    agentCount: 0,
  };
  alarms: AlarmReport = { alarms: [], channels: [], isSending: true };
  explanation: ApiResponse<"discovery", "explain"> | undefined;
  cluster: ClusterSummary = STANDALONE_CLUSTER_SUMMARY;
  measured: TrafficDetail[] = [];
  report: DrainReport = { outcome: "safe", pending: [], waitedMs: 12, agentCount: 2 };
  state: ServerStatusResponse = {
    replicaId: "one",
    softwareVersion: "1.0.0",
    epoch: 1,
    version: 2,
    isSettled: true,
    isCutOff: false,
    uptimeMs: 5_000,
    frozen: [],
    serviceCount: 1,
    instanceCount: 2,
    watchCount: 3,
    sessionCount: 4,
    degraded: [],
    freezeCount: 0,
    isDraining: false,
    wallMs: 1_700_000_000_000,
    usage: [{ name: "instances", used: 2, limit: 250_000 }],
    listeners: [
      { name: "grpc", address: "127.0.0.1:7400", isTls: false },
      { name: "admin", address: "127.0.0.1:7401", isTls: false },
    ],
    stateDirectory: { path: "/var/lib/weir", freeBytes: 5e10, totalBytes: 1e11, problem: "" },
    process: {
      eventLoopLagMs: 2,
      isOverloaded: false,
      heapUsedBytes: 5e7,
      heapLimitBytes: 4e9,
      containerLimitBytes: 0,
      openFiles: 30,
      openFilesLimit: 1_048_576,
    },
    policyStore: { kind: "file", where: "/p", isWritable: true, problem: "", note: "" },
  };
  isClosed = false;

  readonly registry: Writable<ControlPlaneApi["registry"]> = {
    listServices: async ({ namespace }) =>
      this.#answer(`listServices ${namespace}`, { services: this.services }),
    listInstances: async ({ namespace, service, metadata }) => {
      const call = `listInstances ${namespace}/${service} ${JSON.stringify(Object.fromEntries(metadata))}`;
      return this.#answer(call, { instances: this.instances });
    },
    register: async (registration) => {
      const { id, registrationId, generation } = registration.instance;
      this.#answer(`register ${id} ${generation}`, undefined);
      if (this.refusal !== undefined) throw this.refusal;
      this.registrations.push(registration);
      return {
        registrationId: registrationId || "derived",
        generation: generation || 1,
        leaseToken: new Uint8Array([7]),
        leaseMs: 15_000,
        renewIntervalMs: 5_000,
        warnings: [],
        partitioned: false,
      };
    },
    renew: async ({ leases }) => ({
      results: leases.map(({ instanceId }) => this.#answer(`renew ${instanceId}`, "renewed")),
      partitioned: false,
    }),
    deregister: async ({ lease }) =>
      this.#answer(`deregister ${lease?.instanceId} ${lease?.registrationId}`, REMOVED),
    drain: async ({ lease, deadlineMs }) => {
      const instance = `${lease?.namespace}/${lease?.service} ${lease?.instanceId}`;
      return this.#answer(`drain ${instance} ${deadlineMs}`, this.report);
    },
    undrain: async ({ lease }) =>
      this.#answer(`undrain ${lease?.instanceId}`, { operatorRevision: 3n }),
  };
  readonly admin: Writable<ControlPlaneApi["admin"]> = {
    evict: async ({ lease }) => this.#answer(`evict ${lease?.instanceId}`, REMOVED),
    getStatus: async () => this.#answer("status", this.state),
    listAgents: async () => this.#answer("listAgents", { agents: this.agents }),
    diagnose: async ({ namespace }) => this.#answer(`diagnose ${namespace}`, this.diagnosis),
    listAlarms: async () => this.#answer("listAlarms", this.alarms),
    listMembers: async () => this.#answer("listMembers", this.cluster),
    listCallers: async () => ({ services: [], observedMs: 0 }),
    listTraffic: async ({ namespace }) =>
      this.#answer(`traffic ${namespace}`, { services: this.measured.map((one) => one.service) }),
    getTraffic: async ({ namespace, service }) => {
      const key = `${namespace}/${service}`;
      const known = this.measured.find(
        ({ service: one }) => `${one.namespace}/${one.service}` === key,
      );
      if (known === undefined) throw new MeshError("SERVICE_NOT_FOUND", `there is no ${key}`);
      return this.#answer(`traffic ${key}`, known);
    },
  };
  readonly discovery = {
    explain: async ({ namespace, service, key }) => {
      const answer = this.#answer(`explain ${namespace}/${service} ${key}`, this.explanation);
      if (answer === undefined) throw new Error("a test that explains must set `explanation`");
      return answer;
    },
  } as ControlPlaneApi["discovery"];
  readonly weights: ControlPlaneApi["weights"] = {
    setWeight: async ({ instanceId, labels, weight }) => {
      const result = { revision: 1n, changed: true, instanceCount: 1, warnings: [] };
      return this.#answer(`setWeight ${instanceId} ${[...labels]} ${weight}`, result);
    },
  };

  close(): void {
    this.isClosed = true;
  }

  #answer<T>(call: string, answer: T): T {
    this.calls.push(call);
    if (this.failure !== undefined) throw this.failure;
    return answer;
  }
}
