import { EventEmitter } from "node:events";
import type { Socket } from "node:net";
import { beforeEach, expect, test } from "vitest";
import { RegistryServiceService } from "../../../gen/weir/v1/registry.ts";
import { FinishedCallCounter } from "./finished-calls.ts";
import { PendingHandshakes, withHandshakeTracking } from "./pending-handshakes.ts";

class FakeCall extends EventEmitter {
  readonly #peer: string;

  constructor(peer: string) {
    super();
    this.#peer = peer;
  }

  getPeer(): string {
    return this.#peer;
  }
}

const FIRST = "10.0.0.1:1";
const SECOND = "10.0.0.1:2";

let served: string[];
let handshakes: PendingHandshakes;

beforeEach(() => {
  served = [];
  handshakes = new PendingHandshakes(() => 0);
  for (const remotePort of [1, 2]) {
    handshakes.started({ remoteAddress: "10.0.0.1", remotePort } as Socket);
  }
});

function serve(method: "attach" | "register", call: FakeCall): void {
  const handlers = {
    attach: (each: FakeCall) => void each.on("data", (text: string) => served.push(text)),
    register: () => void served.push("register"),
  };
  const service = withHandshakeTracking(
    RegistryServiceService,
    handlers,
    handshakes,
    new FinishedCallCounter(),
  );
  (service[method] as unknown as (each: FakeCall) => void)(call);
}

const isPending = (peer: string) => handshakes.has(new FakeCall(peer));

test("a connection's handshake counts as finished after the second message of a stream", () => {
  const call = new FakeCall(FIRST);
  serve("attach", call);
  call.emit("data", "hello");
  expect(isPending(FIRST)).toBe(true);
  call.emit("data", "batch");
  expect(isPending(FIRST)).toBe(false);
  expect(isPending(SECOND)).toBe(true);
  expect(served).toEqual(["hello", "batch"]);
});

test("the handshake tracker stops listening to a stream once its connection's handshake has finished", () => {
  const call = new FakeCall(FIRST);
  serve("attach", call);
  for (const text of ["hello", "batch"]) call.emit("data", text);
  expect(call.listenerCount("data")).toBe(1);
  const second = new FakeCall(FIRST);
  serve("attach", second);
  expect(second.listenerCount("data")).toBe(1);
});

test("a connection's handshake counts as finished as soon as it makes a unary call", () => {
  serve("register", new FakeCall(SECOND));
  expect(served).toEqual(["register"]);
  expect(isPending(SECOND)).toBe(false);
  expect(isPending(FIRST)).toBe(true);
});
