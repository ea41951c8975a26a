import {
  status as Code,
  experimental,
  type Metadata,
  connectivityState as State,
} from "@grpc/grpc-js";
import type { AttemptOutcome } from "../../../../core/model/attempt-outcome.ts";
import { REFUSED_BY } from "../../../../core/model/request-outcome.ts";
import { httpStatusOf } from "../../../../core/resilience/grpc-status.ts";
import { outcomeOfCall } from "../../../../core/resilience/outcome.ts";
import { decodeOrcaReport, GRPC_REPORT } from "../../../../io/wire/orca-report.ts";
import type {
  CallRoute,
  ChannelEndpoint,
  ChannelService,
} from "../../../../ports/channel-balancing.ts";
import { AnswerHold, type CallListener } from "./mesh-answer.ts";
import { RuledAttempt } from "./mesh-rule.ts";

type Subchannel = NonNullable<experimental.PickResult["subchannel"]>;
type RealSubchannel = ReturnType<Subchannel["getRealSubchannel"]>;

/** For all clients of this process: a method's path says what it is. */
const answers = new AnswerHold();

/** Picks of this turn of the event loop, whose calls may not have started. */
let picked: MeshCall[] = [];

function endTurn(): void {
  const calls = picked;
  picked = [];
  for (const call of calls) call.release();
}

/**
 * A picked call, and its place among those in flight.
 *
 * It counts from the pick on, so that calls which start together see each other. But gRPC says
 * nothing of a picked call that never starts: it was cancelled or its client closed in between, or
 * its connection went and it was picked again. So a pick holds its place until the turn of the
 * event loop is over, which suffices for calls whose credentials are at hand; from its start to
 * its end the call holds it.
 *
 *   picked --started--> running --ended--> done
 *     '--turn over--> released --started--> running
 */
export class MeshCall implements experimental.PickResult {
  readonly pickResultType = experimental.PickResultType.COMPLETE;
  readonly subchannel: Subchannel;
  readonly status = null;
  readonly #service: ChannelService;
  readonly #endpoint: ChannelEndpoint;
  /** `undefined` while it holds no place. */
  #beganAtMs: number | undefined;
  #respondedAtMs: number | undefined;
  readonly #retries: boolean;
  readonly #route: CallRoute | undefined;
  readonly #ruled: RuledAttempt | undefined;
  #isStarted = false;
  #untrack: (() => void) | undefined;

  /** @param retries it is made again when it ends UNAVAILABLE. */
  constructor(
    service: ChannelService,
    endpoint: ChannelEndpoint,
    subchannel: Subchannel,
    retries: boolean,
    route?: CallRoute,
  ) {
    this.#service = service;
    this.#retries = retries || route?.decision.handling.retries?.on !== undefined;
    this.#route = route;
    this.#ruled = route && new RuledAttempt(route);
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

  /** gRPC calls it without `this`. */
  readonly onCallEnded = (code: Code): void => this.#endWith(code);

  /** The turn in which it was picked is over. */
  release(): void {
    if (!this.#isStarted) this.#end("cancelled");
  }

  #endWith(code: Code, trailers?: Metadata): void {
    const outcome = outcomeOfCall(code);
    if (outcome === "failure" && this.#beganAtMs !== undefined)
      this.#endpoint.failed?.(httpStatusOf(code), trailers?.get(REFUSED_BY)[0]?.toString());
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
   * The connection, for this call. While credentials are fetched the endpoint may begin to drain:
   * gRPC picks again when the connection says that it is not ready.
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
    const [report] = trailers.get(GRPC_REPORT);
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
        // gRPC forgets `onCallEnded` of a call that it starts after it has failed it.
        const outcome = outcomeOfCall(status.code);
        const isCounted = this.#beganAtMs !== undefined && outcome === "client_error";
        this.#endWith(status.code, status.metadata);
        if (isCounted && status.metadata.get(REFUSED_BY).length > 0) this.#endpoint.refusedByMesh();
        listener.onReceiveStatus(status);
      },
    };
  }
}
