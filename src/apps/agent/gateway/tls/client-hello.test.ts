import { once } from "node:events";
import { Duplex } from "node:stream";
import { connect } from "node:tls";
import * as fc from "fast-check";
import { expect, test } from "vitest";
import { parseServerName } from "./client-hello.ts";

async function helloFor(servername: string): Promise<Buffer> {
  const socket = new Duplex({ read() {}, write: (bytes) => void socket.emit("sent", bytes) });
  const sent = once(socket, "sent");
  const client = connect({ socket, servername });
  const [bytes] = await sent;
  client.destroy();
  return bytes;
}

function inRecordsOf(size: number, hello: Buffer): Buffer {
  const records: Buffer[] = [];
  for (let at = 5; at < hello.length; at += size) {
    const fragment = hello.subarray(at, at + size);
    records.push(Buffer.from([22, 3, 1, fragment.length >> 8, fragment.length & 255]), fragment);
  }
  return Buffer.concat(records);
}

test.each([
  ["Shop.example.com", "shop.example.com"],
  ["", ""],
])(
  "a complete ClientHello for %j yields the server name %j, even if split across records",
  async (given, name) => {
    const hello = await helloFor(given);
    for (const bytes of [hello, inRecordsOf(100, hello)]) {
      for (let length = 0; length < bytes.length; length += 7)
        expect(parseServerName(bytes.subarray(0, length))).toBeGreaterThan(length);
      expect(parseServerName(bytes)).toBe(name);
    }
  },
);

test("the server name parser neither throws nor stalls on a malformed ClientHello", async () => {
  expect(parseServerName(Buffer.from("GET / HTTP/1.1"))).toBe("");
  const hello = await helloFor("shop.example.com");
  expect(parseServerName(inRecordsOf(1, hello))).toBe("");
  const changes = fc.array(fc.tuple(fc.nat(200), fc.nat(255)), { minLength: 1, maxLength: 4 });
  const property = fc.property(changes, (all) => {
    const bytes = Buffer.from(hello);
    for (const [at, value] of all) bytes[at] = value;
    const name = parseServerName(bytes);
    return typeof name === "string" || name > bytes.length;
  });
  await fc.assert(property, { seed: 1, numRuns: 1_000 });
});
