import {
  ejectionMs,
  FIRST_TRIAL_MS,
  LONGEST_EJECTION_MS,
} from "../../balancing/core/ejection-time.ts";
import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { TrafficKind } from "../../routing/core/port-choice.ts";
import { isBehindAgent } from "../../shared/core/agent-labels.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import type { Random } from "../../shared/core/random.ts";
import { acceptsForeignCallers } from "../../shared/core/regions.ts";
import type {
  ProbeResult,
  Prober,
  TcpProbeTarget,
  ViaAgentProber,
} from "../../shared/probe/prober.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { poolKey } from "../upstream/attempt-target.ts";
import { TIMER_JITTER_MS } from "../upstream/attempt-verdict.ts";
import { patientLimits } from "../upstream/service-settings.ts";
import type { UpstreamService } from "../upstream/upstream-service.ts";

export interface ReachabilityDependencies {
  readonly clock: Clock;
  readonly random: Random;
  readonly prober: Prober<TcpProbeTarget>;
  /** Asks a TCP endpoint's agent to connect to its application. Omitted by the Node library, which has no TCP ports. */
  readonly tunnelProber?: ViaAgentProber | undefined;
  /** Completes a TLS handshake with an endpoint or its agent, without sending a request. */
  readonly handshakeProber?: ViaAgentProber | undefined;
  /** Replaces the connections to one process of an endpoint; `key` comes from `poolKey`. */
  readonly retirePool: (key: string) => void;
  /** Called when an endpoint becomes unreachable or reachable. */
  readonly onReachability?: (service: UpstreamService) => void;
}

/** An endpoint that may be down, and the traffic type that failed, which selects the port to probe. */
export interface SuspectEndpoint {
  readonly service: UpstreamService;
  readonly load: EndpointLoad;
  readonly traffic: TrafficKind;
  /** Whether a Route has another backend for the endpoint's requests. Default: `false`. */
  readonly hasOtherBackend?: boolean;
}

class History {
  consecutiveFailures = 0;
  returnedAtMs = Number.NEGATIVE_INFINITY;
  suspectedAtMs = Number.NEGATIVE_INFINITY;
  /** When the endpoint's health check last substituted for a trial request. */
  trustedAtMs = Number.NEGATIVE_INFINITY;
}

/**
 * Reports failed connections to `ServiceHealth`, and probes the endpoints until they accept connections again. Probes
 * risk no requests, so one failed connect is enough to avoid an endpoint. Source of the idea: HAProxy, `observe layer4`.
 */
export class ReachabilityMonitor {
  readonly #deps: ReachabilityDependencies;
  readonly #histories = new WeakMap<EndpointLoad, History>();
  /** The functions that cancel each endpoint's probe or probe timer, and all other work. */
  readonly #pending = new Map<object, () => void>();
  #isStopped = false;

  constructor(deps: ReachabilityDependencies) {
    this.#deps = deps;
  }

  /** Reports a failed connect. @param waitedSinceMs when connecting began, if it timed out */
  connectFailed(suspect: SuspectEndpoint, why: string, waitedSinceMs?: number): void {
    const { service, load, traffic } = suspect;
    if (!this.#watches(suspect) || isDown(load)) return;
    const nowMs = this.#deps.clock.nowMs();
    const wasUnproven = load.isUnproven;
    if (waitedSinceMs !== undefined && service.waitsForBusy)
      service.health.connectTimedOut(load, why, waitedSinceMs, nowMs);
    else service.health.refused(load, why, nowMs);
    // Probe without a backoff until it is clear whether the endpoint is busy or down, however rare its requests are.
    if (!isDown(load)) return void (this.#pending.has(load) || this.#probe(suspect));
    const history = this.#historyOf(load);
    // An endpoint that fails soon after its return has not really recovered.
    if (nowMs - history.returnedAtMs >= LONGEST_EJECTION_MS) history.consecutiveFailures = 0;
    history.consecutiveFailures += 1;
    this.#probeLater(suspect);
    this.#deps.onReachability?.(service);
    // If one timeout is final and no endpoint responds, probe them all, so that requests need not find each dead one.
    const { connectTimeoutMs } = service.settings;
    const responds = (one: EndpointLoad): boolean => nowMs - one.respondedAtMs < connectTimeoutMs;
    if (!service.hasBackup || service.waitsForBusy || wasUnproven) return;
    if (service.usable.some(responds)) return;
    for (const one of service.usable)
      this.suspected({ service, load: one, traffic }, connectTimeoutMs);
  }

  /** Probes an endpoint after an ambiguous failure: a dead machine, a slow service or an impatient client. */
  suspected(suspect: SuspectEndpoint, intervalMs = FIRST_TRIAL_MS): void {
    if (this.#pending.has(suspect.load) || !this.#watches(suspect)) return;
    const nowMs = this.#deps.clock.nowMs();
    const history = this.#historyOf(suspect.load);
    if (nowMs - history.suspectedAtMs < intervalMs) return;
    history.suspectedAtMs = nowMs;
    this.#probe(suspect);
  }

  /** Restores an unreachable endpoint that responded. @param beganAtMs requests from before the ejection are ignored. */
  answered(suspect: SuspectEndpoint, beganAtMs: number): void {
    const { isUnreachable, health } = suspect.load;
    if (isUnreachable && beganAtMs > health.sinceMs) this.#return(suspect);
  }

  /** Opens one connection to an endpoint. A failure ejects nothing, but a success ends an ejection's backoff. */
  async test(suspect: SuspectEndpoint, timeoutMs?: number): Promise<ProbeResult> {
    const { service, load, traffic } = suspect;
    const target = service.targetOf(load.endpoint, traffic);
    if (target === undefined || this.#isStopped)
      return { ok: false, detail: "this agent cannot use its address or its ports" };
    const abort = new AbortController();
    this.#setPending(abort, () => abort.abort());
    const result = await this.#connect(suspect, target, abort.signal, timeoutMs).result;
    this.#pending.delete(abort);
    if (result.ok && load.isUnreachable && !this.#isStopped) this.#probe(suspect);
    return result;
  }

  /** Cancels all timers and probes, and prevents new ones. */
  stop(): void {
    this.#isStopped = true;
    for (const key of this.#pending.keys()) this.#setPending(key, undefined);
  }

  #setPending(key: object, cancel: (() => void) | undefined): void {
    this.#pending.get(key)?.();
    if (cancel === undefined) this.#pending.delete(key);
    else this.#pending.set(key, cancel);
  }

  /** Whether the endpoint is still listed, and its requests have another endpoint, backend or group to go to. */
  #watches({ service, load, hasOtherBackend = false }: SuspectEndpoint): boolean {
    const { endpointCount, hasBackup, isRemote, health } = service;
    const hasOthers = endpointCount > 1 || hasOtherBackend || hasBackup || isRemote;
    return hasOthers && !this.#isStopped && health.isJudged(load);
  }

  #probeLater(suspect: SuspectEndpoint): void {
    const { service, load } = suspect;
    const steps = isDown(load) ? Math.max(1, this.#historyOf(load).consecutiveFailures) : 1;
    // Requests must return from a backup within 10 s.
    const longestMs = service.hasBackup ? FIRST_TRIAL_MS : LONGEST_EJECTION_MS;
    const delayMs = ejectionMs(steps, this.#deps.random, longestMs);
    const cancel = this.#deps.clock.after(delayMs, () => this.#probe(suspect));
    this.#setPending(load, cancel);
  }

  #probe(suspect: SuspectEndpoint): void {
    const { service, load, traffic } = suspect;
    const beganAtMs = this.#deps.clock.nowMs();
    const target = service.targetOf(load.endpoint, traffic);
    this.#setPending(load, undefined);
    if (target === undefined || !this.#watches(suspect))
      return void service.health.connected(load, true, beganAtMs);
    // A Unix socket accepts or refuses immediately, so a real request can serve as the probe.
    if (target.address.kind === "unix") return void this.#return(suspect);
    const abort = new AbortController();
    this.#setPending(load, () => abort.abort());
    const { result, reachesApplication } = this.#connect(suspect, target, abort.signal);
    void result.then((ended) => {
      if (!abort.signal.aborted) this.#probed(suspect, ended, beganAtMs, reachesApplication);
    });
  }

  #connect(
    { service: { settings }, load, traffic }: SuspectEndpoint,
    target: AttemptTarget,
    signal: AbortSignal,
    timeoutMs = settings.probeTimeoutMs ?? patientLimits(settings, load.endpoint).connectTimeoutMs,
  ): { readonly result: Promise<ProbeResult>; readonly reachesApplication: boolean } {
    const { prober, tunnelProber, handshakeProber } = this.#deps;
    const { address, port, tls } = target;
    // Probe the application through a tunnel, because clients that stay connected to a backup send no trial request.
    const isTunnel = load.isUnreachable && traffic === "tcp" && tls?.kind === "mesh";
    // A relay accepts connections for a dead instance, and the kernel for a frozen agent.
    const isHandshake = tls?.kind === "backend" || (tls && acceptsForeignCallers(load.endpoint));
    const tunnel = isTunnel ? tunnelProber?.(target, timeoutMs, signal) : undefined;
    const secure =
      tunnel ?? (isHandshake ? handshakeProber?.(target, timeoutMs, signal) : undefined);
    return {
      result: secure ?? prober.probe({ kind: "tcp", host: address.value, port }, timeoutMs, signal),
      reachesApplication: tunnel !== undefined || !isBehindAgent(load.endpoint),
    };
  }

  #probed(
    suspect: SuspectEndpoint,
    { ok, detail, isUnsent, isRefused }: ProbeResult,
    beganAtMs: number,
    reachesApplication: boolean,
  ): void {
    const { service, load } = suspect;
    const tookMs = this.#deps.clock.nowMs() - beganAtMs;
    // An overloaded endpoint ignores new connections, but still responds on its open connections.
    const isOnlyBusy = !isRefused && load.respondedAtMs > beganAtMs;
    this.#pending.delete(load);
    if (ok) {
      if (tookMs > service.quickConnectMs) load.isFar = true;
      if (!load.isUnreachable) return;
      // The machine may have rebooted, in which case the old connections would never get a response.
      this.#deps.retirePool(poolKey(service.key, load.endpoint.id, load.endpoint.registrationId));
      this.#return(suspect, reachesApplication);
    } else if (isUnsent || isOnlyBusy) {
      if (load.isUnreachable) this.#probeLater(suspect);
    } else if (!isDown(load)) {
      const isTimeout = !isRefused && tookMs + TIMER_JITTER_MS >= service.settings.connectTimeoutMs;
      this.connectFailed(suspect, detail, isTimeout ? beganAtMs : undefined);
    } else {
      this.#historyOf(load).consecutiveFailures++;
      this.#probeLater(suspect);
    }
  }

  #return(suspect: SuspectEndpoint, isProven = true): void {
    const { service, load, traffic } = suspect;
    const nowMs = this.#deps.clock.nowMs();
    this.#setPending(load, undefined);
    this.#historyOf(load).returnedAtMs = nowMs;
    if (isDown(load)) {
      load.returnCount += 1;
      this.#deps.onReachability?.(service);
    }
    // If all endpoints were ejected, the local network probably failed. The first one must not get all requests.
    const others = service.candidates[0]?.ejection === undefined ? [] : service.loads;
    service.health.connected(load, isProven, nowMs);
    if (load.isUnproven) this.#awaitTrial(suspect, nowMs);
    for (const other of others)
      if (other.isUnreachable) this.#probe({ service, load: other, traffic });
  }

  /**
   * Clients that keep their connections to a backup send no trial request. After three slow health checks, a passing one
   * restores the endpoint instead. This happens once per outage, so that a meaningless check cannot cause repeated failbacks.
   */
  #awaitTrial({ service, load }: SuspectEndpoint, offeredAtMs: number): void {
    const history = this.#historyOf(load);
    const cancel = this.#deps.clock.after(2 * LONGEST_EJECTION_MS, () => {
      this.#pending.delete(history);
      const isUntried = load.health.state === "unproven" && load.failedAtMs <= offeredAtMs;
      const wasRefuted = history.trustedAtMs > Math.max(load.answeredAtMs, load.respondedAtMs);
      if (!isUntried || wasRefuted || load.endpoint.state !== "healthy") return;
      history.trustedAtMs = this.#deps.clock.nowMs();
      service.health.connected(load, true, history.trustedAtMs);
    });
    this.#setPending(history, cancel);
  }

  #historyOf(load: EndpointLoad): History {
    const history = this.#histories.get(load) ?? new History();
    this.#histories.set(load, history);
    return history;
  }
}

function isDown({ health }: EndpointLoad): boolean {
  return health.state === "failed" && health.cause === "connect";
}
