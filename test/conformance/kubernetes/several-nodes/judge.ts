/** Compares what the callers of both sides saw during one operation. */
import type { Call } from "./caller.ts";
import { lostBehaviours, SPREAD_MS } from "./lost-behaviours.ts";
import { SERVICES, SIDES, type Side } from "./manifests.ts";
import type { ReadySpan } from "./pod-history.ts";

/**
 * The extra failures that a node's fault may cause by chance, per Service. Each side has other calls under way when
 * the fault begins and ends, and Kubernetes marks the node's pods one after another.
 */
const FAULT_ALLOWANCE = 2;

/**
 * While agents are added or removed, some calls go through Kubernetes by design. A busy kube-proxy may send them to an
 * injected pod for this long after the pod has left its Service.
 */
const STALE_RULES_MS = 6_000;

/** With fewer answers from a Service, the callers of a side did not run. */
const MIN_ANSWERS = 20;

export interface Fault {
  readonly kind: "death" | "kubelet" | "partition";
  readonly node: string;
  readonly startMs: number;
  /** When Kubernetes reported the node as lost. */
  readonly noticedMs: number;
  readonly endMs: number;
}

export interface OperationFacts {
  readonly name: string;
  readonly startMs: number;
  /** When every pod was ready again. */
  readonly settledMs: number;
  readonly endMs: number;
  readonly fault?: Fault | undefined;
  /** The earlier release follows neither a Service's fields nor the domain, so only its failed calls count. */
  readonly hasEarlierAgents?: true;
  /** The Gateway is deleted before its backends lose their agents. */
  readonly lacksGateway?: true;
  /** Whether a Service has pods with and without agents during the operation. */
  readonly changesAgents?: boolean;
  /** Whether an agent of `sticky` has warned, during the operation, that only some of its Service's pods have agents. */
  readonly isAffinityReported?: boolean;
}

export interface SideOutcome {
  readonly calls: readonly Call[];
  readonly failed: readonly Call[];
  /** The answered calls that broke a promise of the Service. */
  readonly lost: readonly Call[];
}

export interface ServiceVerdict extends Readonly<Record<Side, SideOutcome>> {
  readonly service: string;
  readonly isWorse: boolean;
  readonly bypassed: readonly Call[];
  /** The moves between pods of which Weir has warned. They are not among the lost calls. */
  readonly reported: readonly Call[];
}

export interface Verdict {
  readonly facts: OperationFacts;
  readonly services: readonly ServiceVerdict[];
  /** The reasons why the calls prove nothing. */
  readonly doubts: readonly string[];
}

/** @param allCalls the calls of the whole run, in the order of their start */
export function judge(
  facts: OperationFacts,
  allCalls: readonly Call[],
  spans: readonly ReadySpan[],
): Verdict {
  const calls = allCalls.filter(({ startMs }) => startMs >= facts.startMs && startMs < facts.endMs);
  const services = SERVICES.filter((service) => !(service === "gateway" && facts.lacksGateway)).map(
    (service) =>
      judgeService(
        facts,
        service,
        calls.filter((call) => call.service === service),
        spans,
      ),
  );
  return { facts, services, doubts: doubtsAbout(facts, services) };
}

function judgeService(
  facts: OperationFacts,
  service: string,
  calls: readonly Call[],
  allSpans: readonly ReadySpan[],
): ServiceVerdict {
  const { fault, settledMs, hasEarlierAgents } = facts;
  const isPromised = ({ startMs }: Call) => !hasEarlierAgents || startMs >= settledMs;
  const outcomeOf = (side: Side): SideOutcome => {
    const spans = allSpans.filter(({ namespace, app }) => namespace === side && app === service);
    const own = calls.filter((call) => call.side === side);
    // A caller that is cut off cannot reach the pods of its zone, or its own pod, on other nodes.
    const promised = own.filter(
      (call) => isPromised(call) && (service === "local" || !isCutOff(call, fault)),
    );
    return {
      calls: own,
      failed: own.filter((call) => call.error !== undefined && !isLeftToChance(call, facts, spans)),
      lost: lostBehaviours(
        service,
        promised,
        spans.flatMap((span) => reachablePart(span, fault)),
      ),
    };
  };
  const [plain, all] = [outcomeOf("plain"), outcomeOf("injected")];
  const isReported = service === "sticky" && facts.isAffinityReported === true;
  const reported = all.lost.filter(({ startMs }) => isReported && startMs < settledMs);
  const injected = { ...all, lost: all.lost.filter((call) => !reported.includes(call)) };
  const followsStaleRules = ({ answer, startMs, endMs }: Call) =>
    facts.changesAgents === true &&
    allSpans.some(
      ({ pod, untilMs }) =>
        pod === answer?.pod && untilMs < endMs && startMs < untilMs + STALE_RULES_MS,
    );
  const bypassed = injected.calls
    .filter(({ hasAgent, answer }) => hasAgent && answer?.hasAgent && !answer.isAuthenticated)
    .filter((call) => isPromised(call) && !followsStaleRules(call));
  return {
    service,
    plain,
    injected,
    bypassed,
    reported,
    isWorse: failsMore(plain, injected, fault) || losesMore(plain, injected),
  };
}

/** The callers on a faulty node are compared separately, because their many failures would hide those of the others. */
function failsMore(plain: SideOutcome, injected: SideOutcome, fault: Fault | undefined): boolean {
  return [true, false].some((isOnNode) => {
    const count = ({ failed }: SideOutcome) =>
      failed.filter(({ node }) => (node === fault?.node) === isOnNode).length;
    return count(injected) > count(plain) + (fault === undefined ? 0 : FAULT_ALLOWANCE);
  });
}

/** A plain connection that is kept alive stays in another zone for good, which must not excuse new connections. */
function losesMore(plain: SideOutcome, injected: SideOutcome): boolean {
  return [true, false].some((isKeptAlive) => {
    const count = ({ lost }: SideOutcome) =>
      lost.filter((call) => call.isKeptAlive === isKeptAlive).length;
    return count(injected) > count(plain);
  });
}

/** Whether Kubernetes itself fails such a call by chance, so that the counts of two sides say nothing about Weir. */
function isLeftToChance(
  call: Call,
  { fault, settledMs }: OperationFacts,
  spans: readonly ReadySpan[],
): boolean {
  const { service, node, startMs, endMs } = call;
  // This Service also leads to pods that are starting or have ended.
  if (service === "unready") return startMs < settledMs + SPREAD_MS;
  if (fault === undefined || fault.kind === "kubelet" || endMs < fault.startMs) return false;
  // Chance decides whether a caller's own pod, or one of the Gateway's pods, is on the lost node.
  if (service === "sticky" || service === "gateway")
    return startMs < fault.noticedMs + SPREAD_MS || isCutOff(call, fault);
  // After a reboot, chance decides whether the caller or the node's only server starts first.
  if (service === "local" && fault.kind === "death" && node === fault.node)
    return !spans.some(
      (span) =>
        span.node === node && span.fromMs > fault.endMs && span.fromMs + SPREAD_MS < startMs,
    );
  return false;
}

function isCutOff({ node, startMs, endMs }: Call, fault: Fault | undefined): boolean {
  return (
    fault?.kind === "partition" &&
    node === fault.node &&
    endMs >= fault.startMs &&
    startMs < fault.endMs + SPREAD_MS
  );
}

/** A caller may leave a pod that it cannot reach, even while Kubernetes still reports that pod as ready. */
function reachablePart(span: ReadySpan, fault: Fault | undefined): ReadySpan[] {
  if (fault === undefined || fault.kind === "kubelet") return [span];
  if (span.node !== fault.node || span.fromMs > fault.endMs) return [span];
  return [{ ...span, untilMs: Math.min(span.untilMs, fault.startMs) }];
}

function doubtsAbout({ fault }: OperationFacts, services: readonly ServiceVerdict[]): string[] {
  const doubts = services.flatMap((verdict) =>
    SIDES.flatMap((side) => {
      const count = verdict[side].calls.filter(({ answer }) => answer !== undefined).length;
      return count < MIN_ANSWERS ? `${side}/${verdict.service} answered only ${count} calls` : [];
    }),
  );
  const callsOf = (side: Side) => services.flatMap((verdict) => verdict[side].calls);
  if (!callsOf("injected").some(({ hasAgent, answer }) => hasAgent && answer?.hasAgent))
    doubts.push("no call went from one pod with an agent to another");
  if (callsOf("plain").some(({ hasAgent, answer }) => hasAgent || answer?.isAuthenticated))
    doubts.push("the plain side used the mesh");
  if (fault !== undefined && !services.some(({ plain }) => plain.failed.length > 0))
    doubts.push("the fault failed no plain call");
  return doubts;
}
