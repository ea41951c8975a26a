import { status as Code, experimental, Metadata, connectivityState as State } from "@grpc/grpc-js";
import type {
  CallRoute,
  ChannelEndpoint,
  ChannelService,
} from "../../../../proxy/upstream/channel-balancing.ts";
import { MeshCall } from "./mesh-call.ts";
import type { MeshLookupFailure } from "./mesh-registry.ts";
import { callFromPickArgs } from "./mesh-selector.ts";

export type LeafBalancer = InstanceType<typeof experimental.LeafLoadBalancer>;

/** A snapshot of the connection states. The balancer creates a new picker whenever they change. */
export interface ConnectionSnapshot {
  readonly leaves: ReadonlyMap<ChannelEndpoint, LeafBalancer>;
  readonly unready: readonly ChannelEndpoint[];
  /** Whether a connection is being established. If so, calls with no ready connection wait. */
  readonly isConnecting: boolean;
  readonly lastError: string;
}

const NOTHING_TRIED: readonly ChannelEndpoint[] = [];

const QUEUED: experimental.PickResult = {
  pickResultType: experimental.PickResultType.QUEUE,
  subchannel: null,
  status: null,
  onCallStarted: null,
  onCallEnded: null,
};

/**
 * Picks an endpoint for each call with the service's policy. It reads the current state, so a draining endpoint gets no
 * calls even before the balancer is notified.
 */
export class MeshPicker implements experimental.Picker {
  readonly #service: ChannelService;
  readonly #connections: ConnectionSnapshot;
  readonly #retries: boolean;

  constructor(service: ChannelService, connections: ConnectionSnapshot, retries: boolean) {
    this.#service = service;
    this.#retries = retries;
    this.#connections = connections;
  }

  pick(args: experimental.PickArgs): experimental.PickResult {
    const { route, request } = callFromPickArgs(args) ?? {};
    const foreign = request && this.#service.pickForeign(this.#connections.unready, request, route);
    if (foreign === "wait") return QUEUED;
    if (foreign !== undefined) return this.#call(foreign, args, route) ?? this.#noneReady();
    if (route !== undefined) return this.#pickByRule(route, args);
    const first = this.#service.pick(NOTHING_TRIED, request);
    if (first === undefined)
      return this.#service.isHolding ? QUEUED : refusal(this.#service.whyEmpty(), false);
    return this.#call(first, args) ?? this.#pickAmongReady(args) ?? this.#noneReady();
  }

  /** Waits while the chosen backend is connecting. If that backend is down, the call may use another backend. */
  #pickByRule(route: CallRoute, args: experimental.PickArgs): experimental.PickResult {
    const { redirect } = route.decision;
    if (redirect !== undefined) return refusal(`Moved to ${redirect.location}`, true);
    if (route.isWaiting) return QUEUED;
    const { leaves, unready } = this.#connections;
    const call = (endpoint: ChannelEndpoint | undefined) =>
      endpoint && this.#call(endpoint, args, route);
    const first = route.pick(NOTHING_TRIED, true);
    if (first === undefined) return route.isHolding ? QUEUED : refusal(route.whyEmpty(), false);
    const ready = call(first) ?? call(route.pick(unready, false));
    if (ready !== undefined) return ready;
    if (leaves.get(first)?.getConnectivityState() === State.CONNECTING && !first.isDown)
      return QUEUED;
    return call(route.pick(unready, true)) ?? this.#noneReady();
  }

  #pickAmongReady(args: experimental.PickArgs): experimental.PickResult | undefined {
    const { leaves, unready } = this.#connections;
    if (unready.length === leaves.size) return undefined;
    const other = this.#service.pick(unready, callFromPickArgs(args)?.request);
    return other === undefined ? undefined : this.#call(other, args);
  }

  /** Creates a call on the endpoint's connection. Returns `undefined` if that connection is not ready. */
  #call(
    endpoint: ChannelEndpoint,
    args: experimental.PickArgs,
    route?: CallRoute,
  ): experimental.PickResult | undefined {
    const leaf = this.#connections.leaves.get(endpoint);
    if (leaf?.getConnectivityState() !== State.READY) return undefined;
    const { subchannel } = leaf.getPicker().pick(args);
    if (subchannel === null) return undefined;
    const call = callFromPickArgs(args);
    if (call !== undefined) call.endpointId = endpoint.id;
    return new MeshCall(this.#service, endpoint, subchannel, this.#retries, route, call?.request);
  }

  #noneReady(): experimental.PickResult {
    const { isConnecting, lastError } = this.#connections;
    if (isConnecting) return QUEUED;
    const advice = "check that its instances run and listen on the ports that they registered";
    return refusal(
      `no connection to any endpoint of ${this.#service.key}: ${lastError}; ${advice}`,
      false,
    );
  }
}

export class RefusingPicker implements experimental.Picker {
  readonly #result: experimental.PickResult;

  constructor({ problem, isFinal }: MeshLookupFailure) {
    this.#result = refusal(problem, isFinal);
  }

  pick(): experimental.PickResult {
    return this.#result;
  }
}

/** @param isFinal whether to also fail calls that have `waitForReady` set */
function refusal(details: string, isFinal: boolean): experimental.PickResult {
  const { DROP, TRANSIENT_FAILURE } = experimental.PickResultType;
  return {
    pickResultType: isFinal ? DROP : TRANSIENT_FAILURE,
    subchannel: null,
    status: { code: Code.UNAVAILABLE, details, metadata: new Metadata() },
    onCallStarted: null,
    onCallEnded: null,
  };
}
