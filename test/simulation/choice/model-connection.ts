import type { AttemptEndReason } from "../../../src/proxy/core/outcome.ts";
import type {
  AttemptLimits,
  AttemptListener,
  DirectResponse,
  Exchange,
  RoutedPath,
} from "../../../src/proxy/exchange.ts";
import type { AttemptTarget } from "../../../src/shared/core/attempt-target.ts";
import { ConnectionMeter } from "../../../src/telemetry/core/connection-meter.ts";
import type { Arrival } from "./arrivals.ts";
import { type ModelInstance, REFUSED } from "./instance.ts";
import { type RequestRecord, settle, type Trip } from "./request-record.ts";
import type { ChoiceWorld } from "./world.ts";

const MESSAGE = new Uint8Array(20);

/** A resumed server replies to the requests that it had received before it notices their client's close. */
const CATCH_UP_MS = 20;

/**
 * A TCP client that pipelines its requests, and closes the connection when one times out. It calls its listener as
 * `TcpExchange` and `ByteRelay` do.
 */
export class ModelConnection implements Exchange {
  readonly traffic = "tcp";
  readonly method = "CONNECT";
  readonly host = "orders.weir";
  readonly path = "";
  readonly isForAnyHost = true;
  readonly canReplay = true;
  readonly isUploaded = undefined;
  readonly hasLength = false;
  readonly clientAddress: string;
  seemsAbandoned = false;
  isSent = false;
  /** Whether the client can send further requests. */
  isUsable = true;
  readonly #world: ChoiceWorld;
  readonly #isPooled: boolean;
  readonly #trip: Trip;
  readonly #meter = new ConnectionMeter();
  /** The unanswered requests, with the functions that cancel their timeouts. */
  readonly #waiting = new Map<RequestRecord, () => void>();
  #listener: AttemptListener | undefined;
  #instance: ModelInstance | undefined;
  #maySend = false;
  #cancelConnect: (() => void) | undefined;

  constructor(world: ChoiceWorld, { atMs, customer }: Arrival, isPooled: boolean) {
    this.#world = world;
    this.#isPooled = isPooled;
    this.#trip = { beganAtMs: atMs, places: [] };
    this.clientAddress = world.addressOf(customer);
  }

  /** A client that has sent data and then half-closed has not left, because it may be a one-way sender. */
  get hasLeft(): boolean {
    return this.seemsAbandoned;
  }

  get bytesRelayed(): number {
    return this.#meter.receivedBytes;
  }

  send(arrival: Arrival): RequestRecord {
    const record: RequestRecord = { arrival, trip: this.#trip, result: undefined, endedAtMs: 0 };
    this.#waiting.set(
      record,
      this.#world.timeline.after(arrival.patienceMs, () => this.#giveUp()),
    );
    if (this.#instance !== undefined && this.#maySend) this.#ask(this.#instance, record);
    return record;
  }

  attempt(
    target: AttemptTarget,
    limits: AttemptLimits,
    _route: RoutedPath,
    timeoutMs: number,
    listener: AttemptListener,
  ): void {
    this.#listener = listener;
    if (this.seemsAbandoned) return void this.#abort();
    const instance = this.#world.reach(target);
    this.#trip.places.push(instance.place);
    const connectMs = Math.min(limits.handshakeTimeoutMs ?? limits.connectTimeoutMs, timeoutMs);
    this.#cancelConnect = instance.connect(connectMs, (error) => {
      if (error !== "" && error !== REFUSED) listener.connectTimedOut?.();
      if (error !== "") return void this.#end("connect-failed", error);
      this.#instance = instance;
      this.isSent = true;
      instance.connections.add(this.#break);
      listener.responseBegan();
      this.#meter.onReply = () => this.#listener?.replied?.();
      listener.connectionOpened?.(this.#meter);
      if (this.#world.scenario.awaitsGreeting) this.#awaitGreeting(instance);
      else this.#sendWaiting(instance);
      // The client's socket was paused until now, so an earlier half-close arrives after its data.
      if (!this.isUsable) this.#halfClose();
    });
  }

  reject(status: number): void {
    this.#fail(status);
  }

  respond({ status }: DirectResponse): void {
    this.#fail(status);
  }

  revoke(): void {
    this.#meter.closing("mesh");
    this.#fail("revoked");
    this.seemsAbandoned = true;
    this.#world.timeline.after(0, () => this.#abort());
  }

  // A connection has no headers, and no body that could be limited or copied.
  addHeader(): void {}
  copy(): void {}
  header(): string {
    return "";
  }
  limitBody(): boolean {
    return false;
  }

  #awaitGreeting(instance: ModelInstance): void {
    this.#world.timeline.after(instance.frozenForMs + 1, () => {
      if (this.#instance === undefined) return;
      this.#meter.received(MESSAGE);
      if (this.isUsable) this.#sendWaiting(instance);
    });
  }

  #sendWaiting(instance: ModelInstance): void {
    this.#maySend = true;
    for (const record of this.#waiting.keys()) this.#ask(instance, record);
  }

  #ask(instance: ModelInstance, record: RequestRecord): void {
    const { timeline } = this.#world;
    const { afterMs, result } = instance.react(record.arrival);
    this.#meter.sent(MESSAGE);
    timeline.after(afterMs, () => {
      if (this.#instance === undefined) return;
      if (result === "reset") return void this.#break();
      this.#waiting.get(record)?.();
      this.#waiting.delete(record);
      settle(record, result, timeline.nowMs);
      this.#meter.received(MESSAGE);
      if (this.isUsable && !this.#isPooled) this.#halfClose();
    });
  }

  readonly #break = (): void => {
    const isReset = this.#world.scenario.dropsWithReset;
    this.#meter.closing(isReset ? "reset" : "instance");
    this.#fail("reset");
    if (isReset) return void this.#end("truncated", "read ECONNRESET (ECONNRESET)");
    this.#listener?.clientEnded?.();
    this.#end("responded", "");
  };

  #giveUp(): void {
    this.#fail("gave-up");
    if (this.#world.scenario.aborts) this.#abort();
    else this.#halfClose();
  }

  #halfClose(): void {
    if (this.#instance === undefined) return;
    const { frozenForMs } = this.#instance;
    this.#meter.closing("client");
    this.#listener?.clientEnded?.();
    const closesInMs = frozenForMs > 0 ? frozenForMs + CATCH_UP_MS : 1;
    this.#world.timeline.after(closesInMs, () => this.#end("responded", ""));
  }

  #abort(): void {
    this.seemsAbandoned = true;
    this.#end("client-gone", "the client cut the connection");
  }

  #fail(result: RequestRecord["result"]): void {
    this.isUsable = false;
    for (const [record, stopWaiting] of this.#waiting) {
      stopWaiting();
      settle(record, result, this.#world.timeline.nowMs);
    }
  }

  #end(end: AttemptEndReason, detail: string): void {
    const listener = this.#listener;
    this.#cancelConnect?.();
    this.#instance?.connections.delete(this.#break);
    this.#instance = undefined;
    this.#listener = undefined;
    listener?.attemptEnded(end, 0, detail);
  }
}
