import { BaseServerInterceptingCall } from "@grpc/grpc-js/build/src/server-interceptors.js";
import { expect, test } from "vitest";
import { shareLargeMessages } from "./base-call.ts";

function aCall() {
  const base = Object.create(BaseServerInterceptingCall.prototype);
  Object.assign(base, { stream: {}, handler: { serialize: (bytes: Buffer) => bytes } });
  shareLargeMessages({ call: { nextCall: base } });
  return base;
}

test("gRPC streams that send the same large message share one encoded copy", () => {
  const message = Buffer.alloc(5_000, 7);
  const framed = aCall().serializeMessage(message);
  expect(framed).toEqual(Buffer.concat([Buffer.from([0, 0, 0, 0x13, 0x88]), message]));
  expect(aCall().serializeMessage(message)).toBe(framed);
  expect(aCall().serializeMessage(Buffer.alloc(5_000, 8))[5]).toBe(8);
});
