import { serviceKey } from "../../../core/model/names.ts";
import {
  type AdminServiceServer,
  type Agent,
  AgentState,
  type ProcessState as ProcessMessage,
  type StateDirectory,
} from "../../../gen/weir/v1/admin.ts";
import { WatcherRole } from "../../../gen/weir/v1/discovery.ts";
import type {
  AdminService,
  AgentView,
  AgentState as CoreAgentState,
  RegistryService,
} from "../../../ports/registry-service.ts";
import type { ProcessState, StateDirectoryState } from "../../../ports/server-host.ts";
import type { TrafficService } from "../../../ports/traffic-service.ts";
import { msToDuration } from "../../wire/duration.ts";
import { localityToWire } from "../../wire/parts.ts";
import { policyStoreToWire } from "../policy-store-state.ts";
import { unary } from "../server/handler.ts";
import { clusterToWire } from "./cluster-answer.ts";
import {
  leaseKeyFromWire,
  namespaceFromWire,
  pageFromWire,
  serviceNameFromWire,
} from "./lease-keys.ts";
import { measuredToWire, trafficDetailToWire } from "./traffic-answer.ts";

/** `weir.v1.AdminService`. */
export function adminHandlers(
  admin: AdminService,
  registry: RegistryService,
  traffic: TrafficService,
): AdminServiceServer {
  return {
    listAgents: unary((request, { principal }) => {
      const page = admin.agents(principal, pageFromWire(request));
      const { nextPageToken } = page;
      return { agents: page.items.map(agentToWire), nextPageToken, replicaId: admin.replicaId };
    }),
    evict: unary(async ({ lease }, { principal }) => ({
      registrationId: await registry.evict(principal, leaseKeyFromWire(lease, "lease")),
    })),
    getStatus: unary((_request, { principal }) => {
      const status = admin.status(principal);
      const { usage, listeners, isDraining, wallMs, ...resources } = admin.resources(principal);
      return {
        replicaId: status.replicaId,
        softwareVersion: status.softwareVersion,
        epoch: BigInt(status.epoch),
        version: BigInt(status.version),
        settled: status.isSettled,
        uptime: msToDuration(status.uptimeMs),
        frozen: status.frozen.map(({ scope, reason, sinceMs }) => ({
          scope,
          reason,
          frozenFor: msToDuration(status.nowMs - sinceMs),
        })),
        serviceCount: status.serviceCount,
        instanceCount: status.instanceCount,
        watchCount: status.watchCount,
        sessionCount: status.sessionCount,
        degraded: [...status.degraded],
        freezeCount: status.freezeCount,
        now: new Date(wallMs),
        draining: isDraining,
        usage: [...usage],
        listeners: listeners.map(({ name, address, isTls }) => ({ name, address, tls: isTls })),
        stateDirectory: stateDirectoryToWire(resources.stateDirectory),
        process: processToWire(resources.process),
        policyStore: policyStoreToWire(resources.policyStore),
      };
    }),
    listMembers: unary((_request, { principal }) => {
      return clusterToWire(admin.cluster(principal));
    }),
    listTraffic: unary((request, { principal }) => {
      const page = traffic.list(principal, namespaceFromWire(request), pageFromWire(request));
      return { services: page.items.map(measuredToWire), nextPageToken: page.nextPageToken };
    }),
    getTraffic: unary((request, { principal }) => {
      const { namespace, service } = serviceNameFromWire(request);
      return trafficDetailToWire(traffic.detail(principal, serviceKey(namespace, service)));
    }),
  };
}

function stateDirectoryToWire(state: StateDirectoryState): StateDirectory {
  const { path, freeBytes, totalBytes, problem } = state;
  return { path, freeBytes: BigInt(freeBytes), totalBytes: BigInt(totalBytes), problem };
}

function processToWire(process: ProcessState): ProcessMessage {
  return {
    eventLoopLag: msToDuration(process.eventLoopLagMs),
    heapUsedBytes: BigInt(process.heapUsedBytes),
    heapLimitBytes: BigInt(process.heapLimitBytes),
    openFiles: process.openFiles,
    openFilesLimit: process.openFilesLimit,
  };
}

const STATE: Readonly<Record<CoreAgentState, AgentState>> = {
  synced: AgentState.AGENT_STATE_SYNCED,
  stale: AgentState.AGENT_STATE_STALE,
  held: AgentState.AGENT_STATE_HELD,
  nacked: AgentState.AGENT_STATE_NACKED,
  disconnected: AgentState.AGENT_STATE_DISCONNECTED,
};

function agentToWire(agent: AgentView): Agent {
  return {
    id: agent.id,
    peer: agent.peer,
    role: agent.isDataPlane
      ? WatcherRole.WATCHER_ROLE_DATA_PLANE
      : WatcherRole.WATCHER_ROLE_OBSERVER,
    state: STATE[agent.state],
    subscriptionCount: agent.subscriptionCount,
    version: BigInt(Math.max(0, agent.version)),
    lag: msToDuration(agent.lagMs),
    softwareVersion: agent.softwareVersion,
    locality: localityToWire(agent.locality),
    lastRejection: agent.lastRejection,
    connected: msToDuration(agent.connectedMs),
    versionsBehind: BigInt(agent.versionsBehind),
    xds: agent.xdsClusters && {
      clusters: [...agent.xdsClusters],
      hasSessionFilters: agent.hasSessionFilters === true,
    },
  };
}
