import type { ControlPlaneApi, ServiceApis } from "../api/control-plane-api.ts";
import { MeshError } from "../shared/core/mesh-error.ts";
import { combineReplicaFailures, isTransient } from "../shared/core/transient-error.ts";

/** Whether each method is safe to repeat. A write may have been applied even though its response was lost. */
const IS_REPEATABLE: {
  readonly [Service in keyof ServiceApis]: Record<keyof ServiceApis[Service], boolean>;
} = {
  admin: {
    diagnose: true,
    evict: false,
    getStatus: true,
    getTraffic: true,
    listAgents: true,
    listAlarms: true,
    listCallers: true,
    listMembers: true,
    listTraffic: true,
  },
  // Backup calls are not repeated, because a backup exists only on the replica that created it.
  backups: { createBackup: false, readBackup: false, repairStore: false, addBackupKey: true },
  discovery: { explain: true, resolve: true },
  gateways: { reportGateway: true },
  identity: {
    createToken: false,
    deleteToken: false,
    getAuthority: true,
    getPodReadiness: true,
    getRoots: true,
    getTrust: true,
    join: false,
    listHolders: true,
    renewCertificates: false,
    revoke: false,
    rotate: false,
    setMode: false,
  },
  maintenance: { endMaintenance: true, listMaintenance: true, startMaintenance: true },
  policies: {
    applyPolicy: false,
    deletePolicy: false,
    getPolicy: true,
    listPolicies: true,
    listPolicyRevisions: true,
    rollbackPolicy: false,
  },
  regions: {
    inviteRegion: true,
    joinRegion: true,
    listImports: true,
    listRegions: true,
    resumeRegions: true,
  },
  registry: {
    deregister: false,
    drain: true,
    listInstances: true,
    listServices: true,
    register: false,
    renew: true,
    undrain: true,
  },
  resources: {
    applyResources: false,
    deleteResource: false,
    getResource: true,
    listResourceKinds: true,
    listResourceRevisions: true,
    listResources: true,
    rollbackResource: false,
    waitForResource: true,
  },
  rights: { getCaller: true, getVerdict: true, listUnidentifiedCalls: true },
  rollouts: { changeRollout: false, getRollout: true, listRollouts: true, startRollout: false },
  routes: { explainRoute: true, reviewRoute: true, reviewCallers: true },
  status: { getReportedStatus: true },
  taps: { tap: true },
  weights: { setWeight: true },
};

/** Error codes which mean that the replica rejected the call without applying it. */
const NOT_APPLIED: ReadonlySet<string> = new Set(["DRAINING", "NOT_SYNCED", "OVERLOADED"]);

type Call = (api: ControlPlaneApi) => Promise<unknown>;

/** Builds an API that sends calls to the first replica that responds, until that replica fails. */
export function withFailover(replicas: readonly ControlPlaneApi[]): ControlPlaneApi {
  const [first] = replicas;
  if (first === undefined) throw new MeshError("INVALID_ARGUMENT", "no control plane is named");
  if (replicas.length === 1) return first;
  const failover = new Failover(replicas);
  const services = interceptCalls((call, isRepeatable) => failover.call(call, isRepeatable));
  return { ...services, close: () => void replicas.map((api) => api.close()) };
}

/** Builds an API that hands every call to `intercept`, which decides where and how often to send it. */
export function interceptCalls(
  intercept: (call: Call, isRepeatable: boolean, request: unknown) => Promise<unknown>,
): ServiceApis {
  return mapValues<Record<string, boolean>>(IS_REPEATABLE, (methods, service) =>
    mapValues(methods, (isRepeatable, name) => (...args: unknown[]) => {
      const call: Call = (api) => Reflect.get(Reflect.get(api, service), name)(...args);
      return intercept(call, isRepeatable, args[0]);
    }),
  ) as ServiceApis;
}

function mapValues<Value>(
  values: Readonly<Record<string, Value>>,
  map: (value: Value, key: string) => unknown,
): object {
  return Object.fromEntries(Object.entries(values).map(([key, value]) => [key, map(value, key)]));
}

class Failover {
  readonly #replicas: readonly ControlPlaneApi[];
  /** The replica of the last successful call. */
  #current: ControlPlaneApi | undefined;

  constructor(replicas: readonly ControlPlaneApi[]) {
    this.#replicas = replicas;
  }

  async call(call: Call, isRepeatable: boolean): Promise<unknown> {
    const current = this.#current;
    const others = this.#replicas.filter((api) => api !== current);
    const failures: MeshError[] = [];
    for (const api of current === undefined ? others : [current, ...others]) {
      const outcome = await attempt(api, call, isRepeatable, api === current);
      this.#current = "failure" in outcome ? undefined : api;
      if (!("failure" in outcome)) return outcome.response;
      failures.push(outcome.failure);
    }
    throw combineReplicaFailures(failures);
  }
}

/** @returns the response, or a failure after which another replica may be tried. @throws all other errors */
async function attempt(
  api: ControlPlaneApi,
  call: Call,
  isRepeatable: boolean,
  hasResponded: boolean,
): Promise<{ readonly response: unknown } | { readonly failure: MeshError }> {
  // Probes first, so that no write goes to a dead replica, and a hung replica cannot use up a drain's deadline.
  const failure = hasResponded && isRepeatable ? undefined : await probeReplicaFailure(api);
  if (failure !== undefined) return { failure };
  try {
    return { response: await call(api) };
  } catch (error) {
    if (isTransient(error) && (isRepeatable || NOT_APPLIED.has(error.code)))
      return { failure: error };
    throw error;
  }
}

/** @returns the transient error, or `undefined` if the replica responds, even with a rejection */
export async function probeReplicaFailure(api: ControlPlaneApi): Promise<MeshError | undefined> {
  try {
    // This call needs no permission, so it adds no denial to the audit log.
    await api.rights.getCaller({});
    return undefined;
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    return isTransient(error) ? error : undefined;
  }
}
