import type { AttemptEndReason } from "../../../src/proxy/core/outcome.ts";
import type {
  AttemptLimits,
  AttemptListener,
  DirectResponse,
  Exchange,
  RequestCopy,
  RoutedPath,
} from "../../../src/proxy/exchange.ts";
import { HALF_CLOSE_GRACE_MS, MAX_HALF_CLOSE_MS } from "../../../src/proxy/relay/half-close.ts";
import type { AttemptTarget } from "../../../src/shared/core/attempt-target.ts";
import type { Arrival } from "./arrivals.ts";
import { type ModelInstance, REFUSED, type Reaction } from "./instance.ts";
import { type RequestRecord, settle } from "./request-record.ts";
import type { ChoiceWorld } from "./world.ts";

const CLIENT_CLOSED = "the client closed the connection";

/** An HTTP request or a gRPC call. It calls its listener as `Http1Attempt` and `Http2Attempt` do. */
export class ModelRequest implements Exchange {
  readonly traffic: "http" | "grpc";
  readonly method: string;
  readonly host = "orders.weir";
  readonly path: string;
  readonly clientAddress: string;
  readonly timeoutMs?: number;
  readonly isUploaded = true;
  readonly bytesRelayed = 0;
  readonly hasLength = true;
  readonly record: RequestRecord;
  canReplay = true;
  isSent = false;
  seemsAbandoned = false;
  readonly #world: ChoiceWorld;
  readonly #session: string;
  readonly #stopWaiting: () => void;
  #newSession: string | undefined;
  #isGone = false;
  #wasSent = false;
  #listener: AttemptListener | undefined;
  /** The instance that has received the current attempt. */
  #asked: ModelInstance | undefined;
  #cancelStep: (() => void) | undefined;

  constructor(world: ChoiceWorld, arrival: Arrival) {
    const { traffic, aborts, condition } = world.scenario;
    const { atMs, resource, id, isWrite, customer, patienceMs, isOdd } = arrival;
    const isGrpc = (traffic === "grpc") !== (isOdd && condition === "wrong-protocol");
    this.traffic = isGrpc ? "grpc" : "http";
    this.method = isGrpc || isWrite ? "POST" : "GET";
    this.path = isGrpc ? `/shop.${resource}/${isWrite ? "Put" : "Get"}` : `/${resource}/${id}`;
    this.clientAddress = world.addressOf(customer);
    if (isGrpc) this.timeoutMs = aborts ? Number.POSITIVE_INFINITY : patienceMs;
    this.record = {
      arrival,
      trip: { beganAtMs: atMs, places: [] },
      result: undefined,
      endedAtMs: 0,
    };
    this.#world = world;
    this.#session = world.sessions.get(customer) ?? "";
    // At a gRPC deadline, the client's cancellation races with the agent's timer.
    const lagMs = isGrpc ? id % 2 : 0;
    this.#stopWaiting = world.timeline.after(patienceMs + lagMs, () => this.#giveUp());
  }

  get hasLeft(): boolean {
    return (
      this.#isGone || (this.seemsAbandoned && this.record.arrival.patienceMs > MAX_HALF_CLOSE_MS)
    );
  }

  get halfClosedForMs(): number | undefined {
    if (!this.seemsAbandoned || this.#isGone) return undefined;
    return this.#world.timeline.nowMs - this.record.endedAtMs;
  }

  header(name: string): string {
    if (name === "authorization" && !this.#world.scenario.isAnonymous)
      return `Bearer ${this.record.arrival.customer}`;
    return name === (this.#session.includes("=") ? "cookie" : "home") ? this.#session : "";
  }

  addHeader(_name: string, values: readonly string[]): void {
    this.#newSession = values.map((value) => value.split(";")[0]).join("; ");
  }

  limitBody(): boolean {
    return true;
  }

  copy(use: (copy: RequestCopy) => void): void {
    use({
      attempt: (target, _limits, _route, timeoutMs, listener) => {
        const { afterMs, status } = this.#world.reach(target, true).react(this.record.arrival);
        this.#world.timeline.after(Math.min(afterMs, timeoutMs), () => {
          if (afterMs > timeoutMs) listener.attemptEnded("timed-out", 0, "no response in time");
          else listener.attemptEnded(status === 0 ? "reset" : "responded", status, "");
        });
      },
    });
  }

  attempt(
    target: AttemptTarget,
    limits: AttemptLimits,
    _route: RoutedPath,
    timeoutMs: number,
    listener: AttemptListener,
  ): void {
    this.#listener = listener;
    this.isSent = false;
    if (this.hasLeft) return void this.#end("client-gone", 0, CLIENT_CLOSED);
    const instance = this.#world.reach(target);
    const dueAtMs = this.#world.timeline.nowMs + timeoutMs;
    this.record.trip.places.push(instance.place);
    if (instance.takeIdle(this.traffic)) return void this.#ask(instance, dueAtMs);
    const connectMs = Math.min(limits.handshakeTimeoutMs ?? limits.connectTimeoutMs, timeoutMs);
    this.#cancelStep = instance.connect(connectMs, (error) => {
      if (error !== "" && error !== REFUSED) listener.connectTimedOut?.();
      if (error === "") this.#ask(instance, dueAtMs);
      else this.#end("connect-failed", 0, error);
    });
  }

  reject(status: number): void {
    this.#settle(status);
  }

  respond({ status }: DirectResponse): void {
    this.#settle(status);
  }

  revoke(): void {
    this.#settle("revoked");
    this.#world.timeline.after(0, () => this.#close());
  }

  #ask(instance: ModelInstance, dueAtMs: number): void {
    const { timeline } = this.#world;
    if (this.#wasSent && this.method === "POST") this.#world.forbid("a POST was sent twice");
    this.#wasSent = true;
    this.isSent = true;
    this.#asked = instance;
    const reaction = instance.react(this.record.arrival);
    const leftMs = dueAtMs - timeline.nowMs;
    this.#cancelStep = timeline.after(Math.min(reaction.afterMs, leftMs), () => {
      if (reaction.afterMs <= leftMs) return void this.#receive(instance, reaction);
      // An HTTP/2 connection that stayed silent until a timeout gets no further calls.
      if (this.traffic === "grpc" && instance.frozenForMs > 0) instance.closeIdle();
      this.#end("timed-out", 0, "no response in time");
    });
  }

  #receive(instance: ModelInstance, { result, status }: Reaction): void {
    if (result === "reset") {
      const isHalfClosed = (this.halfClosedForMs ?? 0) >= HALF_CLOSE_GRACE_MS;
      return void this.#end(isHalfClosed ? "client-gone" : "reset", 0, "it closed the connection");
    }
    if (status >= 400 && this.#listener?.dropsResponse?.(status))
      return void this.#end("refused", 0, "a rule retries its status");
    if (this.traffic === "grpc") {
      this.canReplay = false;
      // A failed call consists of trailers alone.
      if (status === 200) this.#listener?.responseBegan();
    }
    if (!this.seemsAbandoned) {
      instance.release();
      if (this.#newSession)
        this.#world.sessions.set(this.record.arrival.customer, this.#newSession);
    }
    this.#settle(result);
    this.#end("responded", status, "");
  }

  #giveUp(): void {
    this.#settle("gave-up");
    if (this.traffic === "grpc" || this.#world.scenario.aborts) return void this.#close();
    this.seemsAbandoned = true;
    if (this.#asked !== undefined) this.#listener?.clientEnded?.();
    else if (this.hasLeft && this.#listener !== undefined) this.#close();
    this.#world.timeline.after(HALF_CLOSE_GRACE_MS, () => {
      // A running server closes the connection. A frozen one replies late, or lets the attempt time out.
      if (this.#asked?.frozenForMs === 0) this.#close();
    });
  }

  #close(): void {
    this.seemsAbandoned = true;
    this.#isGone = true;
    this.#end("client-gone", 0, CLIENT_CLOSED);
  }

  #settle(result: RequestRecord["result"]): void {
    this.#stopWaiting();
    settle(this.record, result, this.#world.timeline.nowMs);
  }

  #end(end: AttemptEndReason, status: number, detail: string): void {
    const listener = this.#listener;
    this.#cancelStep?.();
    this.#listener = undefined;
    this.#asked = undefined;
    listener?.attemptEnded(end, status, detail);
  }
}
