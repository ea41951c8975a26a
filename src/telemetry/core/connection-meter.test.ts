import { expect, test } from "vitest";
import {
  type CloseEvent,
  ConnectionMeter,
  closeReasonOf,
  WebSocketMeter,
} from "./connection-meter.ts";

const DATA = Uint8Array.of(0x81, 1, 65);

const STEPS: Readonly<Record<string, (meter: ConnectionMeter) => void>> = {
  ask: (meter) => meter.sent(DATA),
  answer: (meter) => meter.received(DATA),
  download: (meter) => meter.received(new Uint8Array(5_000)),
  "client-close": (meter) => meter.sent(Uint8Array.of(0x88, 0x80, 1, 2, 3, 4)),
  "close-1000": (meter) => meter.received(Uint8Array.of(0x88, 2, 0x03, 0xe8)),
  "close-1011": (meter) => meter.received(Uint8Array.of(0x88, 2, 0x03, 0xf3)),
};

function reasonAfter(meter: ConnectionMeter, steps: string, durationMs: number): string {
  for (const step of steps.split(" ")) {
    if (step in STEPS) STEPS[step]?.(meter);
    else meter.closing(step as CloseEvent);
  }
  return closeReasonOf(meter, durationMs);
}

test.each([
  ["ask answer client instance", 5, "client"],
  ["ask answer instance client", 5, "instance"],
  ["ask answer reset", 5, "reset"],
  ["ask instance", 60_000, "dropped"],
  ["ask reset", 5, "dropped"],
  ["answer ask instance", 5, "dropped"],
  ["answer ask client", 5, "unanswered"],
  ["answer ask answer instance", 5, "instance"],
  ["answer instance", 5, "instance"],
  ["download ask instance", 5, "instance"],
  ["instance", 5, "dropped"],
  ["instance", 60_000, "instance"],
  ["ask client instance", 5, "unanswered"],
  ["ask client answer instance", 5, "client"],
  ["client", 5, "client"],
  ["ask mesh reset", 5, "mesh"],
])(
  "a TCP connection with the events '%s' that closes after %i ms gets the close reason %s",
  (steps, ms, reason) => {
    expect(reasonAfter(new ConnectionMeter(), steps, ms)).toBe(reason);
  },
);

test.each([
  ["client-close close-1000 instance", 5, "client"],
  ["answer close-1000 client-close client", 5, "instance"],
  ["close-1000 client-close client", 5, "dropped"],
  ["close-1000 client-close instance", 60_000, "instance"],
  ["ask close-1011 client-close instance", 5, "dropped"],
  ["ask close-1000 instance", 5, "instance"],
  ["idle", 60_000, "idle"],
])(
  "a WebSocket with the events '%s' that closes after %i ms gets the close reason %s",
  (steps, ms, reason) => {
    expect(reasonAfter(new WebSocketMeter(), steps, ms)).toBe(reason);
  },
);

test.each([
  ["CancelRequest", "0000001004d2162e0000000100000002", "instance"],
  ["SSLRequest", "0000000804d2162f", "dropped"],
])(
  "if an instance closes without replying to a PostgreSQL %s (bytes %s), the close reason is %s",
  (_, hex, reason) => {
    const meter = new ConnectionMeter();
    meter.sent(Buffer.from(hex, "hex"));
    expect(reasonAfter(meter, "instance", 5)).toBe(reason);
  },
);
