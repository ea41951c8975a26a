import { createHmac, randomBytes, timingSafeEqual } from "node:crypto";
import { BusRequestError } from "../../../../../replication/core/bus-request-error.ts";
import { BoundedMap } from "../../../../../shared/core/bounded-map.ts";
import type { Bus, BusMessage, BusState, BusSubscription } from "../../../../../shared/nats/bus.ts";
import type { Clock } from "../../../../../shared/timing/clock.ts";

/**
 * Byte offsets in a signed message. The leading zero distinguishes it from protobuf and JSON.
 *     0x00 0x01 | HMAC-SHA-256, 16 bytes | sender, 8 bytes | counter, 6 bytes | wall time, 6 bytes | payload
 * The MAC also covers the subject or, for a reply, the MAC of its request.
 */
const [MAC_AT, SENDER_AT, COUNTER_AT, TIME_AT, PAYLOAD_AT] = [2, 18, 26, 32, 38];

/** Older messages are rejected as replays. The limit matches the clock skew that certificates allow. */
const MAX_AGE_MS = 600_000;

const MAX_SENDERS = 256;

export interface BusKeys {
  /** Messages are unsigned until the cluster is strict, so that replicas that have not joined can read them. */
  readonly isStrict: boolean;
  /** The MAC keys. The first key signs messages, and any key can verify them. */
  readonly keys: readonly Uint8Array[];
}

export interface AuthenticatedBusOptions {
  readonly keys: () => BusKeys;
  readonly clock: Clock;
  readonly refused: (subject: string, why: string) => void;
}

/** A bus that authenticates replicas' messages. Confidentiality is left to TLS and NATS accounts. */
export class AuthenticatedBus implements Bus {
  readonly #bus: Bus;
  readonly #options: AuthenticatedBusOptions;
  readonly #sender = randomBytes(COUNTER_AT - SENDER_AT);
  #counter = 0;

  constructor(bus: Bus, options: AuthenticatedBusOptions) {
    this.#bus = bus;
    this.#options = options;
  }

  get state(): BusState {
    const { state } = this.#bus;
    return { ...state, maxPayloadBytes: Math.max(0, state.maxPayloadBytes - PAYLOAD_AT) };
  }

  publish(subject: string, payload: Uint8Array): boolean {
    return this.#bus.publish(subject, this.#signed(subject, payload));
  }

  subscribe(pattern: string, listener: (message: BusMessage) => void): BusSubscription {
    const counters = new BoundedMap<string, number>(MAX_SENDERS);
    return this.#bus.subscribe(pattern, (message) => {
      const { subject } = message;
      const payload = this.#opened(subject, message.payload, subject);
      if (payload === undefined) return;
      if (payload !== message.payload && isReplay(counters, view(message.payload))) {
        this.#options.refused(subject, "it was sent before");
        return;
      }
      const context = replyContext(message.payload);
      const reply = (response: Uint8Array) => message.reply(this.#signed(context, response));
      listener({ subject, payload, reply });
    });
  }

  async request(subject: string, payload: Uint8Array, timeoutMs: number): Promise<Uint8Array> {
    const sent = this.#signed(subject, payload);
    const reply = await this.#bus.request(subject, sent, timeoutMs);
    const opened = this.#opened(replyContext(sent), reply, subject);
    if (opened === undefined) throw new BusRequestError("timeout", subject);
    return opened;
  }

  onState: Bus["onState"] = (listener) => this.#bus.onState(listener);

  close(): Promise<void> {
    return this.#bus.close();
  }

  #signed(context: string, payload: Uint8Array): Uint8Array {
    const { isStrict, keys } = this.#options.keys();
    const [key] = keys;
    if (!isStrict || key === undefined) return payload;
    const bytes = Buffer.allocUnsafe(PAYLOAD_AT + payload.length);
    bytes.writeUInt16BE(1);
    bytes.set(this.#sender, SENDER_AT);
    bytes.writeUIntBE(++this.#counter, COUNTER_AT, 6);
    bytes.writeUIntBE(Math.floor(this.#options.clock.wallMs()), TIME_AT, 6);
    bytes.set(payload, PAYLOAD_AT);
    bytes.set(macOf(key, context, bytes), MAC_AT);
    return bytes;
  }

  #opened(context: string, payload: Uint8Array, subject: string): Uint8Array | undefined {
    const why = this.#whyRefused(context, payload);
    if (why === undefined) return isSigned(payload) ? payload.subarray(PAYLOAD_AT) : payload;
    // An empty message only probes the permission to publish, so do not report it.
    if (payload.length > 0) this.#options.refused(subject, why);
    return undefined;
  }

  #whyRefused(context: string, payload: Uint8Array): string | undefined {
    const { isStrict, keys } = this.#options.keys();
    if (!isSigned(payload))
      return isStrict ? "it is not signed; a replica needs a token in WEIR_JOIN" : undefined;
    const bytes = view(payload);
    const mac = bytes.subarray(MAC_AT, SENDER_AT);
    if (!keys.some((key) => timingSafeEqual(macOf(key, context, bytes), mac)))
      return "it is not signed by a replica of this cluster";
    const ageMs = Math.abs(this.#options.clock.wallMs() - bytes.readUIntBE(TIME_AT, 6));
    return ageMs > MAX_AGE_MS
      ? "its time is more than 10 minutes off; are the clocks right?"
      : undefined;
  }
}

function view({ buffer, byteOffset, length }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, length);
}

function isSigned(payload: Uint8Array): boolean {
  return payload.length >= PAYLOAD_AT && payload[0] === 0 && payload[1] === 1;
}

function macOf(key: Uint8Array, context: string, bytes: Buffer): Buffer {
  const hmac = createHmac("sha256", key).update(`${context}\n`).update(bytes.subarray(SENDER_AT));
  return hmac.digest().subarray(0, SENDER_AT - MAC_AT);
}

/** Returns the MAC context of a reply. It contains a space, so it cannot collide with a subject. */
function replyContext(request: Uint8Array): string {
  return `reply ${isSigned(request) ? view(request).toString("hex", MAC_AT, SENDER_AT) : ""}`;
}

/** Detects a replay by the sender's counter, which works because a sender's messages never arrive out of order. */
function isReplay(counters: Map<string, number>, bytes: Buffer): boolean {
  const sender = bytes.toString("latin1", SENDER_AT, COUNTER_AT);
  const counter = bytes.readUIntBE(COUNTER_AT, 6);
  if (counter <= (counters.get(sender) ?? 0)) return true;
  counters.set(sender, counter);
  return false;
}
