import { isIP } from "node:net";
import { describe, expect, test } from "vitest";
import { seededRandom } from "../../../../../../test/support/determinism/seeded-random.ts";
import type { Endpoint, EndpointState } from "../../../../../shared/core/endpoint.ts";
import type { DnsRecord } from "../../../../../shared/dns/core/dns-message.ts";
import { answerDnsQuestion } from "./dns-answer.ts";
import { toDnsEndpoints } from "./dns-endpoint.ts";

interface Given {
  readonly at?: string;
  readonly port?: number;
  readonly state?: EndpointState;
  readonly weight?: number;
  readonly priority?: number;
  readonly tags?: string;
}

function endpoint({ at = "10.0.0.1", port = 80, state = "healthy", tags, ...given }: Given) {
  const name = at.startsWith("/") ? "unix" : "hostname";
  const kind = isIP(at) === 0 ? name : "ip";
  return {
    weight: 100,
    priority: 0,
    state,
    address: { kind, value: at },
    ports: [{ name: "http", port, protocol: "http1" }],
    metadata: new Map(tags === undefined ? [] : [["consul-tags", tags]]),
    ...given,
  } as unknown as Endpoint;
}

function ask(type: string, given: readonly Given[], name = "orders.weir", isComplete = true) {
  const list = (_: string, tag: string) => toDnsEndpoints(given.map(endpoint), undefined, tag);
  const random = seededRandom(1);
  return answerDnsQuestion(name, type, {
    list,
    isComplete,
    isOwnDatacenter: () => true,
    isIp: (text) => isIP(text) !== 0,
    random,
  });
}

/** Formats a record as `A 10.0.0.1` or `SRV priority weight port target`. */
function text(record: DnsRecord): string {
  if (record.type === "SRV") {
    return `SRV ${record.priority} ${record.weight} ${record.port} ${record.target}`;
  }
  if (record.type === "CNAME") return `CNAME ${record.target}`;
  return "ip" in record ? `${record.type} ${record.ip}` : record.type;
}

const [one, two, six] = ["10.0.0.1", "10.0.0.2", "fd00::6"];

describe("DNS record selection", () => {
  test.each<[string, string, readonly Given[], readonly string[]]>([
    [
      "healthy and suspect instances",
      "A",
      [{ at: one }, { at: two, state: "suspect" }],
      [`A ${one}`, `A ${two}`],
    ],
    [
      "no address of a backup that only takes an overflow",
      "A",
      [{ at: one }, { state: "unhealthy" }, { at: two, priority: 1 }],
      [`A ${one}`],
    ],
    ["none that drains, even the last one", "A", [{ state: "draining" }], []],
    ["no unhealthy one, even the last one", "A", [{ state: "unhealthy" }], []],
    [
      "one with weight 0 when it is the last one",
      "SRV",
      [{ at: one, weight: 0 }],
      [`SRV 0 1 80 ${one}.80.addr.weir`],
    ],
    [
      "none with weight 0 beside another one",
      "A",
      [{ at: one, weight: 0 }, { at: two }],
      [`A ${two}`],
    ],
    ["no sockets", "SRV", [{ at: "/run/x.sock" }], []],
    ["an address once", "A", [{ port: 80 }, { port: 81 }], [`A ${one}`]],
    [
      "each port of an address",
      "SRV",
      [{ port: 80 }, { port: 81 }],
      [`SRV 0 25600 80 ${one}.80.addr.weir`, `SRV 0 25600 81 ${one}.81.addr.weir`],
    ],
    [
      "addresses of the family that was asked for",
      "AAAA",
      [{ at: one }, { at: six }],
      [`AAAA ${six}`],
    ],
    ["masters without their backups", "A", [{ at: one, priority: 1 }, { at: two }], [`A ${two}`]],
    [
      "backups by SRV, after their masters",
      "SRV",
      [{ at: one, priority: 1 }, { at: two }],
      [`SRV 0 25600 80 ${two}.80.addr.weir`, `SRV 1 25600 80 ${one}.80.addr.weir`],
    ],
    ["one host name, which resolvers follow", "A", [{ at: "a.example" }], ["CNAME a.example"]],
    ["addresses rather than host names", "A", [{ at: "a.example" }, { at: one }], [`A ${one}`]],
    ["host names by SRV", "SRV", [{ at: "a.example" }], ["SRV 0 25600 80 a.example"]],
    ["nothing of other types", "MX", [{ at: "a.example" }, { at: one }], []],
    [
      "weights in proportion when they are large",
      "SRV",
      [
        { at: one, weight: 10_000 },
        { at: two, weight: 1 },
      ],
      [`SRV 0 65535 80 ${one}.80.addr.weir`, `SRV 0 6 80 ${two}.80.addr.weir`],
    ],
  ])("the DNS answer for a service lists %s", (_what, type, given, records) => {
    expect(ask(type, given).records.map(text).sort()).toEqual([...records].sort());
  });

  test("a DNS query with a tag matches instances case-insensitively", () => {
    const given = [{ at: one, tags: "v1, Canary" }, { at: two, tags: "v1" }, { at: six }];
    const of = (name: string) => ask("A", given, name).records.map(text);
    expect(of("canary.orders.service.consul")).toEqual([`A ${one}`]);
    expect(of("_orders._v1.service.consul")).toHaveLength(2);
    expect(of("v.orders.service.consul")).toEqual([]);
  });
});

test.each([
  ["orders.weir", true, "NXDOMAIN"],
  ["orders.weir", false, "SERVFAIL"],
  ["a.b.c.weir", false, "NXDOMAIN"],
  ["weir", false, "NOERROR"],
  ["example.com", true, "REFUSED"],
])(
  "without instances, a DNS query for %s (replica complete: %s) returns %s",
  (name, isComplete, code) => {
    expect(ask("A", [], name, isComplete).code).toBe(code);
  },
);

test("an AAAA query for an IPv4-only service returns NOERROR without records", () => {
  expect(ask("AAAA", [{ at: one }], "orders.weir", false)).toMatchObject({
    code: "NOERROR",
    records: [],
  });
});

test("SRV records list backup instances last, regardless of their weight", () => {
  const given = [{ at: one, priority: 1, weight: 10_000 }, { at: two }, { at: six }];
  const priorities = ask("SRV", given).records.map((record) => text(record).split(" ")[1]);
  expect(priorities).toEqual(["0", "0", "1"]);
});

test("the chance that a DNS answer lists an instance first is proportional to the instance's weight", () => {
  const random = seededRandom(7);
  const list = () =>
    toDnsEndpoints([endpoint({ at: one, weight: 300 }), endpoint({ at: two, weight: 100 })]);
  const source = { list, isComplete: true, isOwnDatacenter: () => true, isIp: () => false, random };
  let first = 0;
  for (let i = 0; i < 4_000; i++) {
    const [record] = answerDnsQuestion("orders.weir", "A", source).records;
    if (record !== undefined && text(record) === `A ${one}`) first++;
  }
  expect(first / 4_000).toBeCloseTo(0.75, 1);
});

test("a DNS answer for a very large service lists a random subset of 1,000 primary instances", () => {
  const given = Array.from({ length: 2_000 }, (_, i) => ({ at: `10.0.${i >> 8}.${i & 255}` }));
  const endpoints = toDnsEndpoints([{ at: one, priority: 1, port: 1 }, ...given].map(endpoint));
  const source = {
    list: () => endpoints,
    isComplete: true,
    isOwnDatacenter: () => true,
    isIp: () => false,
    random: seededRandom(5),
  };
  const seen = new Set<string>();
  for (let i = 0; i < 20; i++) {
    const { records } = answerDnsQuestion("orders.weir", "SRV", source);
    expect(records).toHaveLength(1_000);
    for (const record of records) seen.add(text(record));
  }
  expect(seen.size).toBe(2_000);
});
