import type { EndpointLoad } from "../../balancing/core/endpoint-load.ts";
import type { AttemptTarget } from "../../shared/core/attempt-target.ts";
import type { Address } from "../../shared/core/instance.ts";
import { startPeerTimeout } from "../../shared/core/peer-timeout.ts";
import type { Clock } from "../../shared/timing/clock.ts";
import type { ReachabilityMonitor } from "../health/reachability.ts";
import type { ChannelEndpoint } from "./channel-balancing.ts";
import type { UpstreamService } from "./upstream-service.ts";

/** Multiplies the connect timeout, because a channel's connection includes the TLS and HTTP/2 handshakes. */
const HANDSHAKES_FACTOR = 2;

interface Channel {
  readonly clock: Clock;
  readonly ejections: ReachabilityMonitor | undefined;
  /** Makes gRPC pick again for its queued calls. */
  notify(): void;
}

/** An endpoint with a fixed address; its weight and state are always current. */
export class BalancedEndpoint implements ChannelEndpoint {
  readonly load: EndpointLoad;
  readonly address: Address;
  readonly port: number;
  readonly tls: AttemptTarget["tls"];
  readonly upstream: UpstreamService;
  isDown = false;
  readonly returnCount: number;
  readonly #channel: Channel;
  #cancelTimeout: (() => void) | undefined;
  /** True once the process is no longer registered, or no longer at this address. */
  #hasLeft = false;
  /** The service's candidates when a call last needed this endpoint although it was draining. */
  #neededAsOf: readonly EndpointLoad[] | undefined;

  constructor(
    load: EndpointLoad,
    { address, port, tls }: AttemptTarget,
    upstream: UpstreamService,
    channel: Channel,
  ) {
    this.returnCount = load.returnCount;
    this.#channel = channel;
    this.load = load;
    this.address = address;
    this.port = port;
    this.tls = tls;
    this.upstream = upstream;
  }

  get id(): string {
    return this.load.endpoint.id;
  }

  get authority(): string | undefined {
    return this.load.endpoint.external?.authority;
  }

  get isWanted(): boolean {
    return this.load.endpoint.state !== "unhealthy" && !this.isLeaving;
  }

  get isLeaving(): boolean {
    if (this.#hasLeft) return true;
    if (this.load.endpoint.state !== "draining") return false;
    if (this.#neededAsOf === this.upstream.candidates) return false;
    if (this.upstream.standby?.firstUsable("grpc") !== undefined) return true;
    // Changes are deferred only while hundreds of other endpoints serve.
    if (this.upstream.deferredLoads !== undefined) return true;
    // Draining endpoints are candidates only if no others exist, so checking the first candidate is enough.
    return this.upstream.candidates[0]?.endpoint.state !== "draining";
  }

  /** Whether the client must connect again at once, because gRPC's own backoff would delay the end of a failover. */
  get isOutdated(): boolean {
    return this.returnCount !== this.load.returnCount;
  }

  get isGivenUp(): boolean {
    return this.isDown && !this.upstream.waitsForBusy;
  }

  connectionIs(state: "ready" | "connecting" | "failed"): void {
    if (state === "connecting") {
      if (this.isDown) return;
      const { settings, connectPatienceMs } = this.upstream;
      const timeoutMs = Math.max(settings.connectTimeoutMs * HANDSHAKES_FACTOR, connectPatienceMs);
      this.#cancelTimeout ??= startPeerTimeout(this.#channel.clock, timeoutMs, () => {
        this.connectionIs("failed");
        this.#channel.notify();
      });
      return;
    }
    this.#cancelTimeout?.();
    this.#cancelTimeout = undefined;
    this.isDown = state === "failed";
    // Unless connect timeouts are final, the failure stays with this channel, whose own credentials may be the cause.
    if (!this.isGivenUp || this.isOutdated) return;
    const suspect = { service: this.upstream, load: this.load, traffic: "grpc" } as const;
    this.#channel.ejections?.connectFailed(suspect, "a gRPC channel cannot connect to it");
  }

  /** Keeps a draining endpoint connected until the service changes, because a Route allows a call no other. */
  keepAsLastResort(): void {
    this.#neededAsOf = this.upstream.candidates;
    this.#channel.clock.after(0, () => this.#channel.notify());
  }

  leave(): void {
    this.#hasLeft = true;
    this.stopTimeout();
  }

  stopTimeout(): void {
    this.#cancelTimeout?.();
  }

  track(breakOff: (why: string) => void): () => void {
    this.load.calls ??= new Set();
    this.load.calls.add(breakOff);
    return () => this.load.calls?.delete(breakOff);
  }
}
