import { createSocket } from "node:dgram";
import { once } from "node:events";
import { connect } from "node:net";
import { type DecodedPacket, decode, encode, type RecordType } from "dns-packet";
import { beforeEach, describe, expect, onTestFinished, test } from "vitest";
import {
  aControlPlane,
  aRegisterInput,
} from "../../../../../../test/support/control-plane/control-plane.ts";
import { defaultDatacenter } from "../../../../../../test/support/control-plane/datacenter.ts";
import { FakeClock } from "../../../../../../test/support/determinism/fake-clock.ts";
import { seededRandom } from "../../../../../../test/support/determinism/seeded-random.ts";
import { freeAddress } from "../../../../../../test/support/harness/free-port.ts";
import { aLeaseKey } from "../../../../../../test/support/registry/builders.ts";
import { EventCounter } from "../../../../../shared/core/event-counter.ts";
import { serviceKey } from "../../../../../shared/core/names.ts";
import type { DnsResponseCode } from "../../../../../shared/dns/core/dns-message.ts";
import { listenForDns } from "../../../../../shared/dns/dns-listener.ts";
import { DnsResponder } from "./dns-responder.ts";

/** More instances than fit into any UDP response. */
const INSTANCES = 600;

const FIRST_ID = 7;

let plane: ReturnType<typeof aControlPlane>;
let clock: FakeClock;
let port: number;
let answers: EventCounter<DnsResponseCode>;

beforeEach(async () => {
  clock = new FakeClock();
  plane = aControlPlane(clock);
  for (let i = 0; i < INSTANCES; i++) {
    const value = `10.0.${i >> 8}.${i & 255}`;
    plane.replica.register(aRegisterInput({ id: `i${i}`, address: { kind: "ip", value } }));
  }
  plane.replica.register(aRegisterInput({ service: "small" }));
  const six = { kind: "ip", value: "::2:3:4:5:6:7:8" } as const;
  plane.replica.register(aRegisterInput({ service: "six", address: six }));
  // Advance the clock, so that the batched registry changes are published.
  clock.advance(100);
  answers = new EventCounter<DnsResponseCode>([]);
  const server = await listenForDns(
    await freeAddress(),
    "--dns",
    new DnsResponder(plane.access.registry, answers, defaultDatacenter),
  );
  onTestFinished(() => server.stop());
  port = Number(server.address.split(":").at(-1));
});

/** @param udpPayloadSize the EDNS payload size; omit it for a query without EDNS */
function query(name: string, type: RecordType = "A", udpPayloadSize?: number): Buffer {
  const none = { extendedRcode: 0, ednsVersion: 0, flags: 0, flag_do: false, options: [] };
  const opt = { type: "OPT" as const, name: ".", ...none };
  const additionals = udpPayloadSize === undefined ? [] : [{ ...opt, udpPayloadSize }];
  return encode({ id: FIRST_ID, questions: [{ name, type }], additionals });
}

/**
 * Sends datagrams.
 * @returns the response to the last datagram
 */
async function askUdp(...messages: Buffer[]): Promise<Buffer> {
  const socket = createSocket("udp4");
  try {
    const last = messages.at(-1)?.readUInt16BE(0);
    const answered = new Promise<Buffer>((resolve) => {
      socket.on("message", (answer) => {
        if (answer.readUInt16BE(0) === last) resolve(answer);
      });
    });
    for (const message of messages) {
      await new Promise((sent) => socket.send(message, port, "127.0.0.1", sent));
    }
    return await answered;
  } finally {
    socket.close();
  }
}

/** Sends `bytes` over TCP, and collects responses until `count` have arrived or the server disconnects. */
async function askTcp(bytes: Buffer, count: number): Promise<DecodedPacket[]> {
  const socket = connect(port, "127.0.0.1");
  onTestFinished(() => void socket.destroy());
  // Splits the write in the middle of the length prefix.
  socket.write(bytes.subarray(0, 1));
  socket.end(bytes.subarray(1));
  const found: DecodedPacket[] = [];
  let rest = Buffer.alloc(0);
  for await (const chunk of socket) {
    rest = Buffer.concat([rest, chunk]);
    while (rest.length >= 2 && rest.length >= 2 + rest.readUInt16BE(0)) {
      const end = 2 + rest.readUInt16BE(0);
      found.push(decode(rest.subarray(2, end)));
      rest = rest.subarray(end);
    }
    if (found.length === count) break;
  }
  return found;
}

function framed(message: Buffer): Buffer {
  return Buffer.concat([Buffer.from([message.length >> 8, message.length & 255]), message]);
}

describe("oversized DNS responses", () => {
  test.each([
    ["512 bytes without EDNS, and hears of more", undefined, 512, true],
    ["what it takes, and hears of more", 1_232, 1_232, true],
    ["what Prometheus takes, and hears of more", 4_096, 4_096, true],
    ["at most 8 kB", 65_000, 8_192, true],
    ["what HAProxy takes by default, which ignores addresses that tell of more", 512, 512, false],
    ["what HAProxy takes at most", 65_535, 8_192, false],
  ])(
    "a large DNS response over UDP is cut to the size that the client accepts: %s",
    async (_what, udpBytes, maxBytes, isCut) => {
      for (const type of ["A", "SRV"] as const) {
        const answer = await askUdp(query("orders.weir", type, udpBytes));
        expect(answer.length).toBeLessThanOrEqual(maxBytes);
        expect(answer.length).toBeGreaterThan(maxBytes - 50);
        expect(decode(answer).flag_tc).toBe(isCut || type === "SRV");
      }
    },
  );
});

test("a TCP client receives all records, and can send several queries on one connection", async () => {
  const messages = [query("orders.weir"), query("orders.weir", "SRV"), query("none.weir")];
  const [addresses, services, none] = await askTcp(Buffer.concat(messages.map(framed)), 3);
  expect(new Set(addresses?.answers?.map((record) => "data" in record && record.data)).size).toBe(
    INSTANCES,
  );
  expect(services?.answers).toHaveLength(INSTANCES);
  expect(services?.flag_tc).toBe(false);
  expect(none).toMatchObject({ rcode: "NXDOMAIN", authorities: [{ type: "SOA", name: "weir" }] });
});

test("clients that reset their connection during a response do not affect other clients", async () => {
  const question = framed(query("orders.weir", "SRV"));
  for (let i = 0; i < 20; i++) {
    const socket = connect(port, "127.0.0.1");
    socket.write(Buffer.concat(Array.from({ length: 50 }, () => question)));
    await once(socket, "data");
    socket.resetAndDestroy();
  }
  expect(await askTcp(question, 1)).toHaveLength(1);
});

test("a DNS response echoes the question byte for byte", async () => {
  const asked = query("sMaLl.SeRvIcE.cOnSuL", "SRV");
  const answer = await askUdp(asked);
  expect(answer.subarray(12, asked.length)).toEqual(asked.subarray(12));
  expect(decode(answer)).toMatchObject({
    answers: [
      { name: "sMaLl.SeRvIcE.cOnSuL", data: { port: 8080, target: "127.0.0.1.8080.addr.consul" } },
    ],
    additionals: [{ name: "127.0.0.1.8080.addr.consul", type: "A", data: "127.0.0.1" }],
  });
});

describe("malformed DNS messages", () => {
  const valid = query("small.weir", "SRV", 1_232);
  const random = seededRandom(3);
  const byte = () => Math.floor(random() * 256);

  /** Returns truncated, corrupted and entirely random messages. */
  function broken(): Buffer[] {
    const cut = Array.from(valid, (_, length) => valid.subarray(0, length));
    const changed = Array.from({ length: 1_000 }, () => {
      const copy = Buffer.from(valid);
      for (let i = 0; i < 3; i++) copy[Math.floor(random() * copy.length)] = byte();
      return copy;
    });
    const noise = Array.from({ length: 500 }, () =>
      Buffer.from(Array.from({ length: byte() }, byte)),
    );
    return [...cut, ...changed, ...noise];
  }

  test("malformed UDP messages do not prevent the next query from being answered", async () => {
    const last = Buffer.from(valid);
    last.writeUInt16BE(60_000, 0);
    const messages = broken().filter(
      (bytes) => bytes.length < 2 || bytes.readUInt16BE(0) !== 60_000,
    );
    // Sends small batches, because the kernel drops datagrams when the socket buffer is full.
    for (let i = 0; i < messages.length; i += 50) {
      const answer = await askUdp(...messages.slice(i, i + 50), last);
      expect(decode(answer).answers).toHaveLength(1);
    }
    expect(answers.counts.get("FORMERR")).toBeGreaterThan(0);
  });

  test("a malformed TCP message closes only its own connection", async () => {
    for (const bytes of broken().filter((_, i) => i % 50 === 0)) {
      const socket = connect(port, "127.0.0.1");
      socket.on("error", () => undefined).resume();
      socket.end(Buffer.concat([framed(bytes), bytes]));
      await once(socket, "close");
    }
    expect(await askTcp(Buffer.from([255, 255, 0]), 1)).toEqual([]);
    expect(await askTcp(framed(valid), 1)).toMatchObject([{ rcode: "NOERROR" }]);
  });

  test("the DNS server does not reply to a DNS response", async () => {
    const reply = encode({
      type: "response",
      id: 1,
      questions: [{ name: "small.weir", type: "A" }],
    });
    await askUdp(reply, valid);
    expect([...answers.counts]).toEqual([["NOERROR", 1]]);
  });
});

test("an IPv6 address in which :: stands for a single group is encoded correctly", async () => {
  const { answers } = decode(await askUdp(query("six.weir", "AAAA")));
  expect(answers).toMatchObject([{ data: "0:2:3:4:5:6:7:8" }]);
});

test("a Consul service without a port is listed with port 0", async () => {
  const metadata = new Map([["consul-no-port", "true"]]);
  plane.replica.register(aRegisterInput({ service: "portless", weight: 0, metadata }));
  clock.advance(1_000);
  const { answers } = decode(await askUdp(query("portless.weir", "SRV")));
  expect(answers).toMatchObject([{ data: { port: 0 } }]);
});

test("a replica that has not yet heard from its peers answers DNS queries with SERVFAIL", async () => {
  Object.assign(plane.discovery, { awaitsPeers: true, isSettled: false });
  expect(decode(await askUdp(query("small.weir")))).toMatchObject({
    rcode: "SERVFAIL",
    answers: [],
  });
  plane.discovery.stopAwaitingPeers();
  expect(decode(await askUdp(query("small.weir"))).answers).toHaveLength(1);
});

test.each([
  ["orders", "in-flight", "assumed-idle"],
  ["single", "last-endpoint", "last-endpoint"],
])(
  "a drain in %s reports %s for 9 s after the last answer with the instance, and then %s",
  async (service, kind, later) => {
    plane.replica.register(aRegisterInput({ service: "single", id: "i1" }));
    clock.advance(1_000);
    const lease = { ...aLeaseKey("i1"), service: serviceKey("default", service) };
    const drain = () => plane.replica.drain(lease, 0, new AbortController().signal);
    await askUdp(query(`${service}.weir`));
    await drain();
    clock.advance(8_000);
    await askUdp(query(`${service}.weir`));
    expect(await drain()).toMatchObject({ outcome: "deadline", pending: [{ kind }] });
    clock.advance(1_000);
    expect(await drain()).toMatchObject({ pending: [{ kind: later }] });
  },
);
