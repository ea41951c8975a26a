import { Duplex } from "node:stream";
import { Metadata, type ServerDuplexStream } from "@grpc/grpc-js";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { duplexHandler, type OutgoingStream, type StreamListener } from "./handler.ts";
import { CLIENT_READ_TIMEOUT_MS } from "./unread-answers.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] }));
afterEach(() => void vi.useRealTimers());

/** A fake server-side stream whose client has sent many messages, and reads responses only on `readOne`. */
class FakeCall extends Duplex {
  readonly metadata = new Metadata();
  readonly cancelled = false;
  /** Mimics the grpc-js call beneath the interceptors. */
  readonly call = { nextCall: { stream: { close: vi.fn() } } };
  #sent = 0;
  #left: number;
  #unread: (() => void)[] = [];

  constructor(messageCount: number) {
    super({ objectMode: true });
    this.#left = messageCount;
  }

  /** The number of messages that the server has read. */
  get sent(): number {
    return this.#sent;
  }

  getPath = () => "/test";
  getPeer = () => "peer";

  override _read(): void {
    if (this.#left-- > 0) this.push(++this.#sent);
  }

  override _write(_answer: unknown, _encoding: string, done: () => void): void {
    this.#unread.push(done);
  }

  /** Makes the client read one response. @returns false if no response is waiting. */
  readOne(): boolean {
    const done = this.#unread.shift();
    done?.();
    return done !== undefined;
  }
}

const turn = () => new Promise((resolve) => setImmediate(resolve));

function serve(
  messageCount: number,
  listener: (stream: OutgoingStream<unknown>) => StreamListener<unknown>,
): FakeCall {
  const call = new FakeCall(messageCount);
  const handle = duplexHandler(listener);
  handle(call as unknown as ServerDuplexStream<unknown, unknown>);
  return call;
}

test("the server stops reading from a client until the client reads its responses", async () => {
  let answered = 0;
  const call = serve(1_000, (stream) => ({
    message() {
      answered++;
      stream.write("answer");
    },
  }));
  for (let i = 0; i < 100; i++) await turn();
  expect(answered).toBe(call.writableHighWaterMark);
  expect(call.sent).toBeLessThanOrEqual(2 * call.writableHighWaterMark + 1);
  while (answered < 1_000 || call.writableLength > 0) {
    call.readOne();
    await turn();
  }
  expect(answered).toBe(1_000);
});

test("a stream handler that manages backpressure itself keeps receiving messages, because acknowledgements must arrive", async () => {
  let heard = 0;
  let refused = 0;
  serve(1_000, (stream) => ({
    message() {
      heard++;
      if (refused === 0 && !stream.write("update")) refused++;
    },
    writable: () => undefined,
  }));
  while (heard < 1_000) await turn();
  expect(refused).toBe(1);
});

test("at most 64 messages of a stream are processed concurrently", async () => {
  const open: (() => void)[] = [];
  serve(1_000, () => ({ message: () => new Promise((resolve) => open.push(resolve)) }));
  for (let i = 0; i < 100; i++) await turn();
  expect(open).toHaveLength(64);
  for (const done of open.splice(0)) done();
  for (let i = 0; i < 100; i++) await turn();
  expect(open).toHaveLength(64);
});

test.each([
  { what: "that reads nothing", reads: 0, isReset: true },
  { what: "that reads slowly", reads: 1, isReset: false },
  { what: "that has read everything", reads: 100, isReset: false },
])(
  "the server resets an ended stream only if its client stops reading (a client $what)",
  async ({ reads, isReset }) => {
    const call = serve(0, (stream) => {
      for (let i = 0; i < 20; i++) stream.write("answer");
      stream.end();
      return { message: () => undefined };
    });
    vi.advanceTimersByTime(CLIENT_READ_TIMEOUT_MS);
    for (let i = 0; i < reads; i++) {
      call.readOne();
      await turn();
    }
    vi.advanceTimersByTime(CLIENT_READ_TIMEOUT_MS);
    expect(call.call.nextCall.stream.close).toHaveBeenCalledTimes(isReset ? 1 : 0);
  },
);
