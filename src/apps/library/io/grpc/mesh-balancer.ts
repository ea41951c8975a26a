import { type ChannelOptions, experimental, connectivityState as State } from "@grpc/grpc-js";
import type { TlsDialer } from "../../../../identity/tls/endpoint-tls.ts";
import type {
  ChannelDelta,
  ChannelEndpoint,
  ChannelService,
} from "../../../../proxy/upstream/channel-balancing.ts";
import { EndpointConnection } from "./endpoint-connection.ts";
import { GRPC_POLICY_NAME, MeshBalancerConfig } from "./mesh-balancer-config.ts";
import {
  type ConnectionSnapshot,
  type LeafBalancer,
  MeshPicker,
  RefusingPicker,
} from "./mesh-picker.ts";
import type { MeshLookupFailure } from "./mesh-registry.ts";

/** Extracts the connection error from the error message of a gRPC leaf load balancer. */
const LEAF_ERROR = /Last error: (?:Error: )?(.*?)\. Resolution note:/;

/**
 * Keeps one connection to each endpoint of a service; changes of weight, state or other endpoints do not affect it.
 * Like gRPC's round_robin, it connects to all endpoints at once, so thousands of instances mean thousands of
 * connections. A connection to a draining or unhealthy endpoint stays open, but is not re-established. A connection to
 * a removed endpoint closes after its calls have ended.
 */
export class MeshBalancer implements experimental.LoadBalancer {
  readonly #helper: experimental.ChannelControlHelper;
  #options: ChannelOptions = {};
  #service: ChannelService | undefined;
  #retries = false;
  #dialer: TlsDialer | undefined;
  #unsubscribe: () => void = () => undefined;
  #leaves = new Map<ChannelEndpoint, LeafBalancer>();
  /** The endpoints whose connections are not known to be ready. Only these are examined after a change. */
  readonly #unready = new Set<ChannelEndpoint>();
  #lastError = "none was tried";
  /** True while connections are being added or removed. Their state changes are ignored until the set is complete. */
  #isChanging = false;

  constructor(helper: experimental.ChannelControlHelper) {
    this.#helper = helper;
  }

  updateAddressList(
    _endpoints: experimental.StatusOr<experimental.Endpoint[]>,
    config: experimental.TypedLoadBalancingConfig,
    options: ChannelOptions,
  ): boolean {
    if (!(config instanceof MeshBalancerConfig)) return false;
    const { plan } = config;
    this.#options = options;
    if ("failure" in plan) this.#refuse(plan.failure);
    else this.#follow(plan.service, plan.retries, plan.dialer);
    return true;
  }

  /** Does nothing: the balancer is never idle, because it connects to all usable endpoints eagerly. */
  exitIdle(): void {}

  /** Does nothing: each connection has its own backoff, which gRPC does not expose. */
  resetBackoff(): void {}

  destroy(): void {
    this.#leave();
  }

  getTypeName(): string {
    return GRPC_POLICY_NAME;
  }

  #follow(service: ChannelService, retries: boolean, dialer: TlsDialer | undefined): void {
    if (service === this.#service) return;
    this.#leave();
    this.#service = service;
    this.#retries = retries;
    this.#dialer = dialer;
    this.#unsubscribe = service.subscribe((delta) => this.#update(service, delta));
    this.#update(service);
  }

  #refuse(failure: MeshLookupFailure): void {
    this.#leave();
    const picker = new RefusingPicker(failure);
    this.#helper.updateState(State.TRANSIENT_FAILURE, picker, failure.problem);
  }

  /** Detaches from the service. Each connection closes after its last call in flight. */
  #leave(): void {
    this.#unsubscribe();
    this.#unsubscribe = () => undefined;
    this.#service = undefined;
    this.#isChanging = true;
    for (const leaf of this.#leaves.values()) leaf.destroy();
    this.#leaves = new Map();
    this.#unready.clear();
    this.#isChanging = false;
  }

  #update(service: ChannelService, delta: ChannelDelta = this.#wholeDelta(service)): void {
    this.#isChanging = true;
    // New leaves come first, so that they take over the connections of removed leaves with the same address.
    for (const [endpoint, isRegistered] of delta)
      if (isRegistered && endpoint.isWanted && !this.#leaves.has(endpoint)) this.#connect(endpoint);
    for (const [endpoint, isRegistered] of delta) {
      if (isRegistered) continue;
      this.#leaves.get(endpoint)?.destroy();
      this.#leaves.delete(endpoint);
    }
    this.#isChanging = false;
    this.#refresh(service);
  }

  #wholeDelta(service: ChannelService): ChannelDelta {
    const delta = new Map(Array.from(this.#leaves.keys(), (endpoint) => [endpoint, false]));
    for (const endpoint of service.endpoints()) delta.set(endpoint, true);
    return delta;
  }

  #connect(endpoint: ChannelEndpoint): void {
    const helper = experimental.createChildChannelControlHelper(this.#helper, {
      updateState: (_state, _picker, error) => this.#leafChanged(endpoint, error),
      // The mesh pushes updates, so re-resolution is unnecessary.
      requestReresolution: () => undefined,
    });
    const leaf = new EndpointConnection(endpoint, helper, this.#options, this.#dialer);
    this.#leaves.set(endpoint, leaf);
    this.#unready.add(endpoint);
    leaf.start();
  }

  #leafChanged(endpoint: ChannelEndpoint, error: string | null): void {
    this.#unready.add(endpoint);
    if (error !== null) this.#lastError = LEAF_ERROR.exec(error)?.[1] ?? error;
    if (!this.#isChanging && this.#service !== undefined) this.#refresh(this.#service);
  }

  /** Reports the states of the unready connections, and returns those that are still not ready. */
  #reviewUnready(): [ChannelEndpoint, State][] {
    const states: [ChannelEndpoint, State][] = [];
    for (const endpoint of this.#unready) {
      const state = this.#leaves.get(endpoint)?.getConnectivityState();
      if (state !== undefined) reportState(endpoint, state);
      if (state === undefined || state === State.READY) this.#unready.delete(endpoint);
      else states.push([endpoint, state]);
    }
    return states;
  }

  #refresh(service: ChannelService): void {
    const unready: ChannelEndpoint[] = [];
    const idle: ChannelEndpoint[] = [];
    let isConnecting = false;
    for (const [endpoint, state] of this.#reviewUnready()) {
      unready.push(endpoint);
      if (state === State.TRANSIENT_FAILURE || !endpoint.isWanted) continue;
      // A slow connection is no failure, so calls that have no other endpoint keep waiting for it.
      isConnecting ||= !endpoint.isGivenUp;
      if (state === State.IDLE) idle.push(endpoint);
    }
    const leaves = this.#leaves;
    const connections = { leaves, unready, isConnecting, lastError: this.#lastError };
    const picker = new MeshPicker(service, connections, this.#retries);
    this.#helper.updateState(stateOf(connections), picker, this.#lastError);
    // Reconnect idle connections before a call needs them. Look up each connection again, because a callback that
    // `updateState` ran may have removed the connection.
    for (const endpoint of idle) this.#leaves.get(endpoint)?.exitIdle();
  }
}

function reportState(endpoint: ChannelEndpoint, state: State): void {
  if (state === State.READY) endpoint.connectionIs("ready");
  else if (state === State.TRANSIENT_FAILURE) endpoint.connectionIs("failed");
  else if (endpoint.isWanted) endpoint.connectionIs("connecting");
}

function stateOf({ leaves, unready, isConnecting }: ConnectionSnapshot): State {
  if (unready.length < leaves.size) return State.READY;
  return isConnecting ? State.CONNECTING : State.TRANSIENT_FAILURE;
}
