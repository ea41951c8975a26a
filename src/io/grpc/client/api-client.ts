import type { ChannelCredentials, ClientOptions } from "@grpc/grpc-js";
import { AGENT } from "../../../api/agents.ts";
import { ALARMS } from "../../../api/alarms.ts";
import { CLUSTER } from "../../../api/cluster.ts";
import { STATUS } from "../../../api/server.ts";
import { MeshError } from "../../../core/model/mesh-error.ts";
import { serviceKey } from "../../../core/model/names.ts";
import { AdminServiceClient } from "../../../gen/weir/v1/admin.ts";
import { BackupServiceClient, BackupServiceService } from "../../../gen/weir/v1/backup.ts";
import { DiscoveryServiceClient } from "../../../gen/weir/v1/discovery.ts";
import { IdentityServiceClient, IdentityServiceService } from "../../../gen/weir/v1/identity.ts";
import { PolicyServiceClient } from "../../../gen/weir/v1/policy.ts";
import { LeaseResult, RegistryServiceClient } from "../../../gen/weir/v1/registry.ts";
import { ResourceServiceClient, ResourceServiceService } from "../../../gen/weir/v1/resource.ts";
import { RightsServiceClient, RightsServiceService } from "../../../gen/weir/v1/rights.ts";
import {
  RolloutServiceClient,
  RolloutServiceService,
  RouteServiceClient,
  RouteServiceService,
} from "../../../gen/weir/v1/route.ts";
import { WeightServiceClient } from "../../../gen/weir/v1/weight.ts";
import type { LeaseName } from "../../../ports/attach-source.ts";
import type { ControlPlaneApi, RenewOutcome } from "../../../ports/control-plane-api.ts";
import { systemClock } from "../../system-clock.ts";
import { msToDuration } from "../../wire/duration.ts";
import { defaultsToWire, instanceToWire } from "../../wire/instance.ts";
import { metadataToWire } from "../../wire/parts.ts";
import { policyStoreFromWire } from "../policy-store-state.ts";
import { allPages, type Call, caller, PAGE_SIZE, probedAfterPauses, unaryApi } from "./api-call.ts";
import { explanationFromWire } from "./api-explanation.ts";
import { drainReport, instanceListing, leaseGrant, serviceSummary } from "./api-listings.ts";
import { trafficApi } from "./api-traffic.ts";
import { type ChannelAccess, PLAIN_ACCESS } from "./channel-access.ts";
import { policyApi } from "./policy-client.ts";
import { weightSetter } from "./weight-client.ts";

/** Added to a drain's own deadline, so that the answer DEADLINE still arrives. */
const DRAIN_GRACE_MS = 5_000;

const CHANNEL: ClientOptions = {
  // A command tries once and reports a failure at once; the person who typed it decides on a retry.
  "grpc.enable_retries": 0,
  // A page of instances, or the former specs of a batch of resources, can be larger than grpc-js's 4 MiB.
  "grpc.max_receive_message_length": 64 * 1024 * 1024,
};

/** The control plane's API over gRPC. Connects with the first call. @param address `host:port`. */
export function connectApi(address: string, access: ChannelAccess = PLAIN_ACCESS): ControlPlaneApi {
  const credentials = access.credentials();
  const registry = new RegistryServiceClient(address, credentials, CHANNEL);
  const sharing = { ...CHANNEL, channelOverride: registry.getChannel() };
  const admin = new AdminServiceClient(address, credentials, sharing);
  const discovery = new DiscoveryServiceClient(address, credentials, sharing);
  const call = probedCaller(
    address,
    access,
    new RightsServiceClient(address, credentials, sharing),
  );

  return {
    async listServices(namespace) {
      const services = await allPages(async (pageToken) => {
        const request = { namespace, pageSize: PAGE_SIZE, pageToken };
        const page = await call(registry.listServices.bind(registry), request);
        return { items: page.services, next: page.nextPageToken };
      });
      return services.map(serviceSummary);
    },
    async listInstances(namespace, service, filter) {
      const metadata = metadataToWire(filter);
      const views = await allPages(async (pageToken) => {
        const request = { namespace, service, metadata, pageSize: PAGE_SIZE, pageToken };
        const page = await call(registry.listInstances.bind(registry), request);
        return { items: page.instances, next: page.nextPageToken };
      });
      return views.map(instanceListing);
    },
    async explain(namespace, service, key = "") {
      const answer = await call(discovery.explain.bind(discovery), { namespace, service, key });
      return explanationFromWire(serviceKey(namespace, service), answer);
    },
    async register({ instance, defaults, leaseToken }) {
      const request = {
        instance: instanceToWire(instance),
        serviceDefaults: defaults && defaultsToWire(defaults),
        leaseToken: Buffer.from(leaseToken),
      };
      return leaseGrant(await call(registry.register.bind(registry), request));
    },
    async renew(lease) {
      const { results } = await call(registry.renew.bind(registry), { leases: [{ ...lease }] });
      return renewOutcome(results[0]);
    },
    renewAll: async (leases) =>
      (await call(registry.renew.bind(registry), { leases: [...leases] })).results.map(
        renewOutcome,
      ),
    async deregister(lease) {
      return (await call(registry.deregister.bind(registry), withLease(lease))).registrationId;
    },
    async drain(lease, deadlineMs) {
      const request = { ...withLease(lease), deadline: msToDuration(deadlineMs) };
      const timeoutMs = deadlineMs + DRAIN_GRACE_MS;
      return drainReport(await call(registry.drain.bind(registry), request, timeoutMs));
    },
    async undrain(lease) {
      const { operatorRevision } = await call(registry.undrain.bind(registry), withLease(lease));
      return Number(operatorRevision);
    },
    ...adminApi(admin, call),
    ...generatedApis(address, credentials, sharing, call),
    close: () => registry.close(),
  };
}

function probedCaller(address: string, access: ChannelAccess, rights: RightsServiceClient): Call {
  const call = caller(address, access);
  // It needs no right, so the audit log gets no refusal.
  return probedAfterPauses(call, () => call(rights.getCaller.bind(rights), {}), systemClock);
}

function adminApi(
  admin: AdminServiceClient,
  call: Call,
): Pick<
  ControlPlaneApi,
  "evict" | "listAgents" | "status" | "listMembers" | "listAlarms" | "traffic"
> {
  return {
    async evict(lease) {
      return (await call(admin.evict.bind(admin), withLease(lease))).registrationId;
    },
    async listAgents() {
      return await allPages(async (pageToken) => {
        const request = { pageSize: PAGE_SIZE, pageToken };
        const page = await call(admin.listAgents.bind(admin), request);
        const items = page.agents.map((agent) => ({
          replicaId: page.replicaId,
          ...AGENT.read(agent),
        }));
        return { items, next: page.nextPageToken };
      });
    },
    async status() {
      const { policyStore, ...status } = await call(admin.getStatus.bind(admin), {});
      return {
        ...STATUS.read(status),
        policyStore: policyStore && policyStoreFromWire(policyStore),
      };
    },
    async listAlarms() {
      return ALARMS.read(await call(admin.listAlarms.bind(admin), {}));
    },
    async listMembers() {
      return CLUSTER.read(await call(admin.listMembers.bind(admin), {}));
    },
    traffic: trafficApi(admin, call),
  };
}

function generatedApis(
  address: string,
  credentials: ChannelCredentials,
  options: ClientOptions,
  call: Call,
): Pick<
  ControlPlaneApi,
  "identity" | "resources" | "rights" | "routes" | "rollouts" | "backups" | "policies" | "setWeight"
> {
  return {
    resources: unaryApi(
      ResourceServiceService,
      new ResourceServiceClient(address, credentials, options),
      call,
    ),
    identity: unaryApi(
      IdentityServiceService,
      new IdentityServiceClient(address, credentials, options),
      call,
    ),
    rights: unaryApi(
      RightsServiceService,
      new RightsServiceClient(address, credentials, options),
      call,
    ),
    routes: unaryApi(
      RouteServiceService,
      new RouteServiceClient(address, credentials, options),
      call,
    ),
    rollouts: unaryApi(
      RolloutServiceService,
      new RolloutServiceClient(address, credentials, options),
      call,
    ),
    backups: unaryApi(
      BackupServiceService,
      new BackupServiceClient(address, credentials, options),
      call,
    ),
    setWeight: weightSetter(new WeightServiceClient(address, credentials, options), call),
    policies: policyApi(new PolicyServiceClient(address, credentials, options), call),
  };
}

function withLease(lease: LeaseName): { lease: LeaseName } {
  return { lease: { ...lease } };
}

function renewOutcome(result: LeaseResult | undefined): RenewOutcome {
  switch (result) {
    case LeaseResult.LEASE_RESULT_RENEWED:
      return "renewed";
    case LeaseResult.LEASE_RESULT_NOT_FOUND:
      return "not-found";
    case LeaseResult.LEASE_RESULT_SUPERSEDED:
      return "superseded";
    default:
      throw new MeshError("PROTOCOL_VIOLATION", `unknown renewal result ${result}`);
  }
}
