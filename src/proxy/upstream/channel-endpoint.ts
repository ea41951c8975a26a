import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { LoadReport } from "../../balancing/core/load-report.ts";
import type { LabelSubset } from "../../routing/core/label-subset.ts";
import type { AttemptOutcome } from "../../shared/core/attempt-outcome.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import type { Address } from "../../shared/core/instance.ts";
import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import { verdictOnFailure } from "./attempt-verdict.ts";
import type { ChannelEndpoint } from "./channel-balancing.ts";
import type { UnreachableEjector } from "./ejections.ts";
import type { UpstreamService } from "./upstream-service.ts";

/** Multiplies the connect timeout, because a channel's connection includes the TLS and HTTP/2 handshakes. */
const HANDSHAKES_FACTOR = 2;

/** An endpoint with a fixed address; its weight and state are always current. */
export class BalancedEndpoint implements ChannelEndpoint {
  readonly load: EndpointLoad;
  readonly address: Address;
  readonly port: number;
  readonly tls: AttemptTarget["tls"];
  readonly upstream: UpstreamService;
  readonly spansRegions: boolean;
  isDown = false;
  readonly #returnCount: number;
  readonly #ejections: UnreachableEjector | undefined;
  #cancelTimeout: (() => void) | undefined;
  readonly #clock: Clock;
  /** True once the process is no longer registered, or no longer at this address. */
  #hasLeft = false;
  #failure: { readonly status: number; readonly refusedBy: string | undefined } | undefined;

  constructor(
    load: EndpointLoad,
    { address, port, tls }: AttemptTarget,
    upstream: UpstreamService,
    clock: Clock,
    ejections: UnreachableEjector | undefined,
  ) {
    this.spansRegions = upstream.spansRegions;
    this.#returnCount = load.returnCount;
    this.#ejections = ejections;
    this.load = load;
    this.address = address;
    this.port = port;
    this.tls = tls;
    this.upstream = upstream;
    this.#clock = clock;
  }

  get id(): string {
    return this.load.endpoint.id;
  }

  get isWanted(): boolean {
    return this.load.endpoint.state !== "unhealthy" && !this.isLeaving;
  }

  get isLeaving(): boolean {
    if (this.#hasLeft) return true;
    if (this.load.endpoint.state !== "draining") return false;
    if (this.upstream.failover?.firstUsable("grpc") !== undefined) return true;
    // Draining endpoints are candidates only if no others exist, so checking the first candidate is enough.
    return this.upstream.candidates[0]?.endpoint.state !== "draining";
  }

  /** Whether the client must connect again at once, because gRPC's own backoff would delay the end of a failover. */
  get isOutdated(): boolean {
    return (
      this.#returnCount !== this.load.returnCount ||
      this.spansRegions !== this.upstream.spansRegions
    );
  }

  connectionIs(state: "ready" | "connecting" | "failed"): void {
    if (state === "connecting") {
      const timeoutMs = this.upstream.settings.connectTimeoutMs * HANDSHAKES_FACTOR;
      this.#cancelTimeout ??= startPeerTimeout(this.#clock, timeoutMs, () =>
        this.connectionIs("failed"),
      );
      return;
    }
    this.#cancelTimeout?.();
    this.#cancelTimeout = undefined;
    this.isDown = state === "failed";
    if (this.isDown && !this.isOutdated) this.eject("a gRPC channel cannot connect to it");
  }

  eject(why: string): void {
    this.#ejections?.connectFailed(
      { service: this.upstream, load: this.load, traffic: "grpc" },
      why,
    );
  }

  leave(): void {
    this.#hasLeft = true;
    this.stopTimeout();
  }

  stopTimeout(): void {
    this.#cancelTimeout?.();
  }

  begin(): number {
    const nowMs = this.#clock.nowMs();
    this.upstream.begin(this.load, nowMs);
    return nowMs;
  }

  track(breakOff: (why: string) => void): () => void {
    this.load.calls ??= new Set();
    this.load.calls.add(breakOff);
    return () => this.load.calls?.delete(breakOff);
  }

  refusedByMesh(): void {
    this.upstream.stats.refusedByMesh(this.load);
  }

  failed(status: number, refusedBy: string | undefined): void {
    // The gRPC client itself generates these two statuses for a lost connection and a missed deadline.
    if (status !== 503 && status !== 504) this.load.answeredAtMs = this.#clock.nowMs();
    this.#failure = { status, refusedBy };
  }

  reported(report: LoadReport, subset?: LabelSubset): void {
    const choice = this.upstream.choiceOf(subset);
    this.upstream.reported(this.load, report, this.#clock.nowMs(), choice);
  }

  end(
    result: AttemptOutcome,
    beganAtMs: number,
    respondedAtMs: number | undefined,
    subset?: LabelSubset,
  ): void {
    const nowMs = this.#clock.nowMs();
    const choice = this.upstream.choiceOf(subset);
    const { load } = this;
    const outcome = result === "failure" && load.wasCut(beganAtMs) ? "cancelled" : result;
    const verdict =
      this.#failure &&
      verdictOnFailure(
        { ...this.#failure, end: "responded", beganAtMs, nowMs },
        load,
        this.upstream,
      );
    this.#failure = undefined;
    this.upstream.end(load, outcome, beganAtMs, nowMs, respondedAtMs, undefined, choice, verdict);
  }
}
