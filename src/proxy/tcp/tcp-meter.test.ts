import { expect, test } from "vitest";
import { TcpMeter } from "./tcp-meter.ts";

const FROM_AGENT = "HTTP/1.1 400 Bad Request\r\nx-weir-reason: BR\r\n\r\n";

test.each([
  ["*1\r\n$4\r\nPING\r\n", FROM_AGENT, true],
  ["*1\r\n$4\r\nPING\r\n", "+PONG\r\n", false],
  ["GET page\r\n", `$48\r\n${FROM_AGENT}`, false],
  ["GET / HTTP/1.1\r\n\r\n", FROM_AGENT, false],
  ["\0\0", "HTTP/1.1 400 Bad Request\r\nserver: nginx\r\n\r\n", false],
])("the request %j with the reply %j is a protocol mismatch: %s", (request, reply, expected) => {
  const meter = new TcpMeter();
  meter.sent(Buffer.from(request));
  meter.received(Buffer.from(reply));
  expect(meter.isProtocolMismatch).toBe(expected);
});
