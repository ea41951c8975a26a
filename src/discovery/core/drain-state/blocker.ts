/** Names every reason why a drain waits, and turns it into the entry that operators and other replicas receive. */

import { formatCountOf } from "../../../shared/core/counted.ts";
import { KUBERNETES_REGISTRY } from "../../../shared/core/mirror-task.ts";
import { LOST_CHANGES_TIMEOUT_MS } from "../replica-knowledge.ts";
import type { BusyReason } from "../update.ts";
import { CALLS_END_WITHIN_MS } from "./applied-versions.ts";

/** The values of `PendingReason`. Released programs act on them, so a new cause maps to one of these. */
export type DrainBlockReason =
  | "not-acknowledged"
  | "in-flight"
  | "disconnected"
  | "not-settled"
  | "last-endpoint"
  | "replica-unreachable"
  /** Does not block the drain, but says what the drain could not verify. */
  | "assumed-idle";

export interface PendingAgent {
  readonly agentId: string;
  readonly kind: DrainBlockReason;
  readonly detail: string;
  /** Set if the wait ends by itself within this time. */
  readonly remainingMs?: number | undefined;
}

/** The protocols whose clients receive lists without confirming them. */
export type ListProtocol = "DNS" | "Resolve" | "Consul" | "Eureka" | "Nacos";

export type BlockerCause =
  | { readonly cause: "agent-disconnected"; readonly agoMs: number; readonly waitMs: number }
  | { readonly cause: "agent-ahead-of-replica" }
  | { readonly cause: "update-not-acknowledged"; readonly acked: number; readonly needed: number }
  | { readonly cause: "old-endpoints-kept" }
  | { readonly cause: "requests-not-reported" }
  /** `reason` is the agent's own explanation of a count that does not stand for requests. */
  | ({ readonly cause: "agent-busy"; readonly count: number } & BusyReason)
  | { readonly cause: "sessions" }
  | { readonly cause: "xds-calls" }
  | {
      readonly cause: "list-cached";
      readonly protocol: ListProtocol;
      readonly agoMs: number;
      readonly waitMs: number;
    }
  | { readonly cause: "list-without-replacement"; readonly protocol: ListProtocol }
  | { readonly cause: "mirror-absent"; readonly path: string; readonly record: string }
  | { readonly cause: "no-replacement" }
  | { readonly cause: "no-failover"; readonly target: string; readonly why: string }
  | { readonly cause: "drain-not-arrived"; readonly agentCount: number }
  | { readonly cause: "replica-starting"; readonly settlesInMs: number }
  | { readonly cause: "replica-isolated" }
  | {
      readonly cause: "replica-silent";
      readonly why: string;
      readonly agoMs: number;
      readonly waitMs: number;
    }
  | { readonly cause: "more-agents"; readonly count: number }
  | { readonly cause: "agent-unverified"; readonly reason: string }
  | { readonly cause: "xds-unverified"; readonly count: number }
  | { readonly cause: "absent-unverified"; readonly count: number }
  | {
      readonly cause: "list-unverified";
      readonly protocol: ListProtocol;
      readonly agoMs: number;
    }
  | { readonly cause: "replica-unverified"; readonly agoMs: number };

/** `id` names the agent or replica that the cause is about. */
export type Blocker = BlockerCause & { readonly id: string };

export function toPendingAgent(blocker: Blocker): PendingAgent {
  const [kind, detail] = describe(blocker);
  const agent = { agentId: blocker.id, kind, detail };
  if (blocker.cause === "agent-busy" && blocker.remainingMs)
    return { ...agent, remainingMs: blocker.remainingMs };
  if (blocker.cause === "agent-ahead-of-replica")
    return { ...agent, remainingMs: LOST_CHANGES_TIMEOUT_MS };
  if (blocker.cause !== "list-cached") return agent;
  return { ...agent, remainingMs: Math.ceil(blocker.waitMs - blocker.agoMs) };
}

export function isBlocking({ kind }: PendingAgent): boolean {
  return kind !== "assumed-idle";
}

/** Whether every replica has confirmed that it knows of the drain. */
export function hasReachedAllReplicas(pending: readonly PendingAgent[]): boolean {
  return pending.every(({ kind }) => kind !== "replica-unreachable");
}

function describe(one: BlockerCause): readonly [DrainBlockReason, string] {
  switch (one.cause) {
    case "agent-disconnected":
      return [
        "disconnected",
        `the caller disconnected ${seconds(one.agoMs)} ago and may still use the instance; the drain waits ${seconds(one.waitMs)} for it`,
      ];
    case "agent-ahead-of-replica":
      return ["not-acknowledged", "the agent is waiting for its replica to catch up"];
    case "update-not-acknowledged":
      return [
        "not-acknowledged",
        `the caller has not acknowledged the drain (it has version ${one.acked}, and needs ${one.needed})`,
      ];
    case "old-endpoints-kept":
      return [
        "not-acknowledged",
        "the caller keeps its old endpoints until it has a complete list to replace them; a replacement that it refuses does not count",
      ];
    case "requests-not-reported":
      return ["in-flight", "the agent has not reported its open requests yet"];
    case "agent-busy":
      return ["in-flight", one.reason || `${one.count} requests in flight`];
    case "sessions":
      return ["in-flight", "sticky sessions use the instance until sessionDrain has passed"];
    case "xds-calls":
      return [
        "in-flight",
        `the xDS client has not confirmed that its calls have ended; the drain waits ${seconds(CALLS_END_WITHIN_MS)} for them`,
      ];
    case "list-cached":
      return [
        "in-flight",
        `a ${one.protocol} client may have received the instance's address ${seconds(one.agoMs)} ago; the drain waits ${seconds(one.waitMs)} for it`,
      ];
    case "list-without-replacement":
      return [
        "last-endpoint",
        `${one.protocol} clients use the service, and no other instance can take their requests`,
      ];
    case "mirror-absent":
      return [
        "disconnected",
        one.record.endsWith(`/${KUBERNETES_REGISTRY}`)
          ? `no controller of the Kubernetes cluster ${one.path} exports the service, and an EndpointSlice may still list the instance; start the controller. If that Service or cluster is gone, run: weir delete mirror ${one.record}`
          : `no mirror is connected, and ${one.path} may still list the instance; start the mirror, or run it with --remove. If that registry is shut down, run: weir delete mirror ${one.record}`,
      ];
    case "no-replacement":
      return [
        "last-endpoint",
        "no other instance can take the requests, so any caller still needs this one; start another instance first",
      ];
    case "no-failover":
      return ["last-endpoint", `the caller cannot fail over to ${one.target}: ${one.why}`];
    case "drain-not-arrived":
      return [
        "replica-unreachable",
        `the drain has not reached this replica and its ${formatCountOf(one.agentCount, "agent")} yet, or the drain was cancelled`,
      ];
    case "replica-starting":
      return [
        "not-settled",
        `the replica has just started, and waits another ${seconds(one.settlesInMs)} for its agents to reconnect`,
      ];
    case "replica-isolated":
      return [
        "replica-unreachable",
        "this replica reaches too few other replicas to check their agents; try again when the replicas are connected",
      ];
    case "replica-silent":
      return [
        "replica-unreachable",
        `${one.why}, and its last message arrived ${seconds(one.agoMs)} ago; the drain waits for its agents until it has been down for ${seconds(one.waitMs)}`,
      ];
    case "more-agents":
      return [
        "not-acknowledged",
        `this replica waits for ${formatCountOf(one.count, "more agent")}`,
      ];
    case "agent-unverified":
      return ["assumed-idle", one.reason];
    case "xds-unverified":
      return [
        "assumed-idle",
        `${formatCountOf(one.count, "gRPC or Envoy client")} acknowledged the drain, but cannot report whether a long call is still open`,
      ];
    case "absent-unverified":
      return [
        "assumed-idle",
        `${formatCountOf(one.count, "caller")} lost the connection to this replica; a caller that still runs and has not moved to another replica does not know of the drain`,
      ];
    case "list-unverified":
      return [
        "assumed-idle",
        `a ${one.protocol} client looked the service up ${seconds(one.agoMs)} ago, and may have kept the address or a connection`,
      ];
    case "replica-unverified":
      return [
        "assumed-idle",
        `this replica has been down for ${seconds(one.agoMs)}; callers that have not moved to another replica do not know of the drain`,
      ];
  }
}

function seconds(ms: number): string {
  return `${Math.ceil(ms / 1_000)} s`;
}
