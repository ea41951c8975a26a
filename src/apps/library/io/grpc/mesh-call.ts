import {
  status as Code,
  experimental,
  type Metadata,
  connectivityState as State,
} from "@grpc/grpc-js";
import {
  decodeOrcaReport,
  GRPC_LOAD_REPORT_TRAILER,
} from "../../../../balancing/binary-orca-report.ts";
import { httpStatusOfGrpcCode } from "../../../../proxy/core/grpc-status.ts";
import { outcomeOfGrpcCode } from "../../../../proxy/core/outcome.ts";
import { REFUSED_STREAM } from "../../../../proxy/http2/frames.ts";
import type {
  CallRequest,
  CallRoute,
  ChannelEndpoint,
  ChannelService,
} from "../../../../proxy/upstream/channel-balancing.ts";
import type { AttemptOutcome } from "../../../../shared/core/attempt-outcome.ts";
import { REFUSED_BY_HEADER } from "../../../../shared/core/request-outcome.ts";
import { type CallListener, GrpcResponseBuffer } from "./mesh-answer.ts";
import { RoutedCallAttempt } from "./mesh-rule.ts";
import { REFUSED_CODE } from "./refused-calls.ts";

type Subchannel = NonNullable<experimental.PickResult["subchannel"]>;
type RealSubchannel = ReturnType<Subchannel["getRealSubchannel"]>;

/** Shared by all clients in the process, since a path identifies the same method for every client. */
const answers = new GrpcResponseBuffer();

/** The calls picked in the current event loop turn, which may not have started yet. */
let picked: MeshCall[] = [];

function endTurn(): void {
  const calls = picked;
  picked = [];
  for (const call of calls) call.release();
}

/**
 * A picked gRPC call, which counts towards its endpoint's calls in flight.
 *
 * Counting begins at the pick, so that concurrent picks account for each other. gRPC does not report a picked call that
 * never starts (after a cancel, a closed client, or a new pick after a lost connection). A pick therefore counts only
 * until the event loop turn ends, which is enough if the call's credentials are ready. A started call counts until it
 * ends.
 *
 * picked --started--> running --ended--> done
 * picked --turn over--> released --started--> running
 */
export class MeshCall implements experimental.PickResult {
  readonly pickResultType = experimental.PickResultType.COMPLETE;
  readonly subchannel: Subchannel;
  readonly status = null;
  readonly #service: ChannelService;
  readonly #endpoint: ChannelEndpoint;
  /** When the call began to count as in flight; `undefined` while it does not count. */
  #beganAtMs: number | undefined;
  #respondedAtMs: number | undefined;
  readonly #retries: boolean;
  readonly #route: CallRoute | undefined;
  readonly #ruled: RoutedCallAttempt | undefined;
  readonly #request: CallRequest | undefined;
  #isStarted = false;
  #untrack: (() => void) | undefined;

  /** @param retries whether the call is retried if it ends with UNAVAILABLE */
  constructor(
    service: ChannelService,
    endpoint: ChannelEndpoint,
    subchannel: Subchannel,
    retries: boolean,
    route?: CallRoute,
    request?: CallRequest,
  ) {
    this.#request = request;
    this.#service = service;
    this.#retries = retries || route?.decision.handling.retries?.on !== undefined;
    this.#route = route;
    this.#ruled = route && new RoutedCallAttempt(route);
    this.#endpoint = endpoint;
    this.subchannel = this.#overseen(subchannel);
    if (this.#ruled?.isSent === false) return;
    this.#beganAtMs = endpoint.begin();
    if (picked.push(this) === 1) setImmediate(endTurn);
  }

  readonly onCallStarted = (): void => {
    this.#isStarted = true;
    if (this.#ruled?.isSent !== false) this.#beganAtMs ??= this.#endpoint.begin();
  };

  /** An arrow function, because gRPC calls it without `this`. */
  readonly onCallEnded = (code: Code): void => this.#endWith(code);

  /** Stops counting the call if it has not started. Called at the end of the event loop turn of its pick. */
  release(): void {
    if (!this.#isStarted) this.#end("cancelled");
  }

  #endWith(code: Code, trailers?: Metadata): void {
    const outcome = outcomeOfGrpcCode(code);
    if (outcome === "failure" && this.#beganAtMs !== undefined)
      this.#endpoint.failed?.(
        httpStatusOfGrpcCode(code),
        trailers?.get(REFUSED_BY_HEADER)[0]?.toString(),
      );
    this.#end(outcome);
  }

  #end(outcome: AttemptOutcome): void {
    const beganAtMs = this.#beganAtMs;
    if (beganAtMs === undefined) return;
    this.#beganAtMs = undefined;
    if (this.#route === undefined) this.#endpoint.end(outcome, beganAtMs, this.#respondedAtMs);
    else this.#route.end(this.#endpoint, outcome, beganAtMs, this.#respondedAtMs);
  }

  /**
   * Wraps the subchannel for this call. If the endpoint begins to drain while credentials are fetched, the wrapper
   * reports that it is not ready, so gRPC picks again.
   */
  #overseen(subchannel: Subchannel): Subchannel {
    const overseen: Subchannel = Object.create(subchannel);
    overseen.getConnectivityState = () =>
      this.#endpoint.isLeaving ? State.IDLE : subchannel.getConnectivityState();
    overseen.getRealSubchannel = () => this.#observed(subchannel.getRealSubchannel());
    const ruled = this.#ruled;
    if (ruled) overseen.getCallCredentials = () => ruled.delayed(subchannel.getCallCredentials());
    return overseen;
  }

  #observed(subchannel: RealSubchannel): RealSubchannel {
    const observed: RealSubchannel = Object.create(subchannel);
    observed.createCall = (metadata, host, method, listener, callNumber) => {
      const ruled = this.#ruled;
      if (ruled?.isSent === false) return ruled.abort(listener, callNumber);
      const given = [
        metadata,
        host,
        method,
        this.#listening(method, listener),
        callNumber,
      ] as const;
      const call =
        ruled?.start((...changed) => subchannel.createCall(...changed), ...given) ??
        subchannel.createCall(...given);
      this.#untrack = this.#endpoint.track((why) => call.cancelWithStatus(Code.UNAVAILABLE, why));
      return call;
    };
    return observed;
  }

  #readReport(trailers: Metadata): void {
    const [report] = trailers.get(GRPC_LOAD_REPORT_TRAILER);
    const read = report instanceof Buffer ? decodeOrcaReport(report) : undefined;
    if (read === undefined) return;
    if (this.#route === undefined) this.#endpoint.reported(read);
    else this.#route.reported(this.#endpoint, read);
  }

  #listening(method: string, caller: CallListener): CallListener {
    const listener = this.#retries ? answers.hold(method, caller) : caller;
    return {
      onReceiveMetadata: (metadata) => {
        this.#respondedAtMs = this.#service.nowMs();
        listener.onReceiveMetadata(metadata);
      },
      onReceiveMessage: (message: unknown) => listener.onReceiveMessage(message),
      onReceiveStatus: (status) => {
        this.#untrack?.();
        this.#readReport(status.metadata);
        // End the call here too. gRPC does not invoke `onCallEnded` if it starts a call that it has already failed.
        const outcome = outcomeOfGrpcCode(status.code);
        const isCounted = this.#beganAtMs !== undefined && outcome === "client_error";
        this.#endWith(status.code, status.metadata);
        if (isCounted && status.metadata.get(REFUSED_BY_HEADER).length > 0)
          this.#endpoint.refusedByMesh();
        const refused = status.rstCode === REFUSED_STREAM ? this.#request : undefined;
        if (refused !== undefined) this.#service.streamRefused(this.#endpoint, refused);
        const isRetried = refused !== undefined && this.#endpoint.spansRegions;
        listener.onReceiveStatus(isRetried ? { ...status, code: REFUSED_CODE } : status);
      },
    };
  }
}
