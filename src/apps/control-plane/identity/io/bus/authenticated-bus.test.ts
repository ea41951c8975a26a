import { expect, test } from "vitest";
import type { Bus, BusMessage } from "../../../../../shared/nats/bus.ts";
import { AuthenticatedBus } from "./authenticated-bus.ts";

const [KEY, OTHER] = [Buffer.alloc(32, 1), Buffer.alloc(32, 2)];

/** Creates a fake transport that buses can join, and into which the test can inject messages. */
function aWire() {
  const listeners: ((message: BusMessage) => void)[] = [];
  const sent: Uint8Array[] = [];
  const send = (subject: string, payload: Uint8Array, reply = (_: Uint8Array) => false) => {
    for (const listener of listeners) listener({ subject, payload, reply });
    return true;
  };
  const plain = {
    publish: (subject: string, payload: Uint8Array) =>
      sent.push(payload) > 0 && send(subject, payload),
    subscribe: (_: string, listener: (message: BusMessage) => void) => listeners.push(listener),
    request: (subject: string, payload: Uint8Array) =>
      new Promise((resolve) =>
        send(subject, payload, (reply) => {
          resolve(reply);
          return true;
        }),
      ),
  } as unknown as Bus;
  const join = (keys: Buffer[], isStrict = true, wallMs = 1e12) => {
    const [heard, refused]: [string[], string[]] = [[], []];
    const clock = { wallMs: () => wallMs, nowMs: () => 0, after: () => () => undefined };
    const options = { keys: () => ({ keys, isStrict }), clock };
    const bus = new AuthenticatedBus(plain, {
      ...options,
      refused: (_, why) => void refused.push(why),
    });
    const listen = () =>
      bus.subscribe(">", ({ payload }) => heard.push(Buffer.from(payload).toString()));
    return { bus, heard, refused, listen };
  };
  return { plain, sent, send, join };
}

test("in strict mode the bus rejects unsigned, forged, old and replayed messages", () => {
  const { sent, send, join } = aWire();
  const receiver = join([OTHER, KEY]);
  receiver.listen();
  join([KEY]).bus.publish("a", Buffer.from("signed"));
  const signed = Buffer.from(sent[0] ?? []);
  send("a", Buffer.from("plain"));
  send("a", signed);
  send("b", signed);
  send("a", Buffer.concat([signed, Buffer.from("!")]));
  join([Buffer.alloc(32, 3)]).bus.publish("a", Buffer.from("foreign"));
  join([KEY], true, 1e12 - 601_000).bus.publish("a", Buffer.from("old"));
  expect(receiver.heard).toEqual(["signed"]);
  expect(receiver.refused).toHaveLength(6);
});

test("in permissive mode the bus sends unsigned messages, and accepts both signed and unsigned messages", () => {
  const { sent, send, join } = aWire();
  const joined = join([KEY], false);
  joined.listen();
  joined.bus.publish("a", Buffer.from("own"));
  send("a", Buffer.from("plain"));
  join([KEY]).bus.publish("a", Buffer.from("already strict"));
  expect(String(sent[0])).toBe("own");
  expect(joined.heard).toEqual(["own", "plain", "already strict"]);
});

test("the bus accepts a reply only for the request that it was signed for", async () => {
  const { plain, join } = aWire();
  let former: Uint8Array | undefined;
  plain.subscribe(">", ({ reply }) => former && reply(former));
  const replies = {
    ...plain,
    subscribe: (pattern: string, listener: (message: BusMessage) => void) =>
      plain.subscribe(pattern, (message) =>
        listener({
          ...message,
          reply(payload) {
            former = payload;
            return message.reply(payload);
          },
        }),
      ),
  };
  const clock = { wallMs: () => 1e12, nowMs: () => 0, after: () => () => undefined };
  const options = {
    keys: () => ({ keys: [KEY], isStrict: true }),
    clock,
    refused: () => undefined,
  };
  new AuthenticatedBus(replies, options).subscribe(">", ({ reply }) => reply(Buffer.from("safe")));
  const { bus } = join([KEY]);
  expect(String(await bus.request("a", Buffer.from("?"), 1))).toBe("safe");
  await expect(bus.request("a", Buffer.from("?"), 1)).rejects.toThrow("request to a");
});
