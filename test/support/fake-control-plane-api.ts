import type { AlarmReport } from "../../src/api/alarms.ts";
import { ALONE, type ClusterSummary } from "../../src/api/cluster.ts";
import { MeshError } from "../../src/core/model/mesh-error.ts";
import type { LeaseName, Registration } from "../../src/ports/attach-source.ts";
import type {
  AgentSummary,
  ControlPlaneApi,
  DrainReport,
  InstanceListing,
  LeaseGrant,
  RenewOutcome,
  ServerState,
  ServiceSummary,
} from "../../src/ports/control-plane-api.ts";
import type { ServiceExplanation } from "../../src/ports/service-explanation.ts";
import type { ServiceMeshDetail, TrafficApi } from "../../src/ports/traffic-rates.ts";
import type { ChangedWeight, WeightChange } from "../../src/ports/weight-service.ts";
import { FakePolicyApi } from "./fake-policy-api.ts";

/** Returns answers that a test sets, and records all calls. */
export class FakeControlPlaneApi implements ControlPlaneApi {
  readonly calls: string[] = [];
  readonly policies = new FakePolicyApi();
  /** Tested against real servers. */
  readonly identity = {} as ControlPlaneApi["identity"];
  readonly rights = {
    getCaller: async (_request) => this.#answer("probe", {}),
  } as ControlPlaneApi["rights"];
  readonly resources = {} as ControlPlaneApi["resources"];
  readonly rollouts = {} as ControlPlaneApi["rollouts"];
  readonly routes = {
    explainRoute: ({ path }) => Promise.resolve({ steps: [], path, redirect: "" }),
    reviewRoute: () => Promise.resolve({ warnings: [], otherReplicas: [] }),
  } satisfies ControlPlaneApi["routes"];
  readonly backups = {} as ControlPlaneApi["backups"];
  readonly registrations: Registration[] = [];
  /** Of every registration. */
  refusal: MeshError | undefined;
  /** While set, all calls fail with it. */
  failure: MeshError | undefined;
  renewal: RenewOutcome = "renewed";
  services: ServiceSummary[] = [];
  instances: InstanceListing[] = [];
  agents: AgentSummary[] = [];
  alarms: AlarmReport = { alarms: [], channels: [], isSending: true };
  explanation: ServiceExplanation | undefined;
  cluster: ClusterSummary = ALONE;
  /** What `traffic` tells, by service. */
  measured: ServiceMeshDetail[] = [];
  readonly traffic: TrafficApi = {
    callers: async () => ({ services: [], observedMs: 0 }),
    list: async (namespace) => this.#answer(`traffic ${namespace}`, this.measured),
    detail: async (namespace, name) => {
      const key = `${namespace}/${name}`;
      const known = this.measured.find(({ service }) => service === key);
      if (known === undefined) throw new MeshError("SERVICE_NOT_FOUND", `there is no ${key}`);
      return this.#answer(`traffic ${key}`, known);
    },
  };
  report: DrainReport = { outcome: "safe", pending: [], waitedMs: 12, agentCount: 2 };
  state: ServerState = {
    replicaId: "one",
    softwareVersion: "1.0.0",
    epoch: 1,
    version: 2,
    isSettled: true,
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
      heapUsedBytes: 5e7,
      heapLimitBytes: 4e9,
      openFiles: 30,
      openFilesLimit: 1_048_576,
    },
    policyStore: { kind: "file", where: "/p", isWritable: true, problem: "", note: "" },
  };
  isClosed = false;

  async listServices(namespace: string): Promise<ServiceSummary[]> {
    return this.#answer(`listServices ${namespace}`, this.services);
  }
  async listInstances(
    namespace: string,
    service: string,
    metadata: ReadonlyMap<string, string>,
  ): Promise<InstanceListing[]> {
    const filter = JSON.stringify(Object.fromEntries(metadata));
    return this.#answer(`listInstances ${namespace}/${service} ${filter}`, this.instances);
  }
  async explain(namespace: string, service: string, key = ""): Promise<ServiceExplanation> {
    const answer = this.#answer(`explain ${namespace}/${service} ${key}`, this.explanation);
    if (answer === undefined) throw new Error("a test that explains must set `explanation`");
    return answer;
  }
  async register(registration: Registration): Promise<LeaseGrant> {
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
    };
  }
  async renew(lease: LeaseName): Promise<RenewOutcome> {
    return this.#answer(`renew ${lease.instanceId}`, this.renewal);
  }
  renewAll(leases: readonly LeaseName[]): Promise<RenewOutcome[]> {
    return Promise.all(leases.map((lease) => this.renew(lease)));
  }
  async deregister(lease: LeaseName): Promise<string> {
    return this.#answer(`deregister ${lease.instanceId} ${lease.registrationId}`, "r1");
  }
  async drain(lease: LeaseName, deadlineMs: number): Promise<DrainReport> {
    const { namespace, service, instanceId } = lease;
    return this.#answer(`drain ${namespace}/${service} ${instanceId} ${deadlineMs}`, this.report);
  }
  async undrain(lease: LeaseName): Promise<number> {
    return this.#answer(`undrain ${lease.instanceId}`, 3);
  }
  async evict(lease: LeaseName): Promise<string> {
    return this.#answer(`evict ${lease.instanceId}`, "r1");
  }
  async setWeight({ instanceId, labels, weight }: WeightChange): Promise<ChangedWeight> {
    const result = { revision: 1, changed: true, instanceCount: 1, warnings: [] };
    return this.#answer(`setWeight ${instanceId} ${[...labels]} ${weight}`, result);
  }
  async listAgents(): Promise<AgentSummary[]> {
    return this.#answer("listAgents", this.agents);
  }
  async listAlarms(): Promise<AlarmReport> {
    return this.#answer("listAlarms", this.alarms);
  }
  async listMembers(): Promise<ClusterSummary> {
    return this.#answer("listMembers", this.cluster);
  }
  async status(): Promise<ServerState> {
    return this.#answer("status", this.state);
  }
  close(): void {
    this.isClosed = true;
  }

  #answer<T>(call: string, answer: T): T {
    this.calls.push(call);
    if (this.failure !== undefined) throw this.failure;
    return answer;
  }
}
