import { mkdtempSync, readFileSync, rmSync, truncateSync, writeFileSync } from "node:fs";
import { connect as connectHttp2 } from "node:http2";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { BinaryWriter } from "@bufbuild/protobuf/wire";
import { credentials } from "@grpc/grpc-js";
import { afterAll, beforeAll, expect, test } from "vitest";
import {
  BiRequestStreamClient,
  type Payload,
  RequestClient,
} from "../../../src/gen/nacos/nacos_grpc_service.ts";
import { RegisterRequest } from "../../../src/gen/weir/v1/registry.ts";
import { instanceToWire } from "../../../src/shared/wire/instance.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { WeirProcess } from "../../support/programs/weir-process.ts";
import { anInstance } from "../../support/registry/builders.ts";
import {
  rawGetRequest,
  SMALL_HEAP_ENV,
  type SmallHeapMesh,
  sendAndReadAll,
  sendGrpcMessages,
  startSmallHeapMesh,
} from "./limited-mesh.ts";

const folder = mkdtempSync(join(tmpdir(), "weir-limits-"));
let mesh: SmallHeapMesh;

beforeAll(async () => {
  mesh = await startSmallHeapMesh(folder);
}, 120_000);

afterAll(async () => {
  await mesh.stop();
  rmSync(folder, { recursive: true });
});

type Port = keyof SmallHeapMesh["at"];

const MIB = 2 ** 20;
const deep = (levels: number) => `${"[".repeat(levels)}${"]".repeat(levels)}`;
const empties = (count: number) => JSON.stringify(Array(count).fill({}));
const pairs = (count: number, size = 1) =>
  Object.fromEntries(Array.from({ length: count }, (_, i) => [`k${i}`, "v".repeat(size)]));

const longHead = (port: Port) => () =>
  sendAndReadAll(mesh.at[port], rawGetRequest("/", `x: ${"a".repeat(33_000)}\r\n`));

const send = (port: Port, method: string, path: string) => (body: string) => async () => {
  const headers = { "content-type": "application/json" };
  return (await fetch(`http://${mesh.at[port]}${path}`, { method, headers, body })).text();
};
const consul = send("consul", "PUT", "/v1/agent/service/register");
const eureka = send("eureka", "POST", "/eureka/apps/A");
const admin = send("admin", "POST", "/drain");
const service = (more: object) => consul(JSON.stringify({ Name: "a", Port: 80, ...more }));

/** Encodes a protobuf message that contains the field `count` times. */
function repeated(field: number, count: number, content: Uint8Array = new Uint8Array()): Buffer {
  const one = new BinaryWriter().tag(field, 2).bytes(content).finish();
  return Buffer.alloc(one.length * count, one);
}

const grpc =
  (method: string, ...messages: Buffer[]) =>
  () =>
    sendGrpcMessages(mesh.at.listen, method, ...messages);
const instance = (more: object) => {
  const request = {
    ...RegisterRequest.decode(Buffer.alloc(0)),
    instance: { ...instanceToWire(anInstance()), ...more },
  };
  return grpc(
    "/weir.v1.RegistryService/Register",
    Buffer.from(RegisterRequest.encode(request).finish()),
  );
};
const RENEW = "/weir.v1.RegistryService/Renew";
const ATTACH = "/weir.v1.RegistryService/Attach";

const nacos = (body: string) => async (): Promise<string> => {
  const payload = (type: string, text: string): Payload => ({
    metadata: { type },
    body: { typeUrl: "", value: Buffer.from(text) },
  });
  const where = [mesh.at.nacos, credentials.createInsecure()] as const;
  const requests = new RequestClient(...where);
  const stream = new BiRequestStreamClient(...where, {
    channelOverride: requests.getChannel(),
  }).requestBiStream();
  stream.on("error", () => undefined).write(payload("ConnectionSetupRequest", "{}"));
  const ask = (type: string, text: string) =>
    new Promise<string>((resolve) => {
      requests.request(payload(type, text), (error, answer) =>
        resolve(error?.details ?? Buffer.from(answer.body?.value ?? []).toString()),
      );
    });
  await waitUntil(async () =>
    expect(await ask("HealthCheckRequest", "{}")).toContain('"success":true'),
  );
  const answer = await ask("BatchInstanceRequest", `{"serviceName":"a","instances":${body}}`);
  stream.cancel();
  requests.close();
  return answer;
};

function longHttp2Head(): Promise<string> {
  const session = connectHttp2(`http://${mesh.at.agent}`, { maxSendHeaderBlockLength: MIB });
  const stream = session.request({ ":path": "/", a: "~".repeat(40_000), b: "~".repeat(40_000) });
  return stream
    .toArray()
    .then(String)
    .finally(() => session.destroy());
}

/** Sends a 5,000-byte DNS query over TCP, and returns the response code. */
async function longQuery(): Promise<string> {
  const query = Buffer.concat([Buffer.from([0x13, 0x88]), Buffer.alloc(5_000)]);
  return `code ${(await sendAndReadAll(mesh.at.dns, query)).charCodeAt(5) & 0xf}`;
}

/**
 * Returns a function that runs `command` with a file as its last argument.
 * @param content the file's text, or the size of a file of zeros
 */
const file = (command: string, content: string | number) => async () => {
  const path = join(folder, "file");
  writeFileSync(path, typeof content === "string" ? content : "");
  if (typeof content === "number") truncateSync(path, content);
  const weir = new WeirProcess([...command.split(" "), path], { env: SMALL_HEAP_ENV, cwd: folder });
  expect([2, 64]).toContain(await weir.exited);
  return weir.stderr;
};
const ANY_PORTS = "--listen 127.0.0.1:0 --admin 127.0.0.1:0";

/** Each case is [row in docs/reference/configuration.md, variant, function that exceeds the limit, expected error text]. */
const LIMITS: readonly (readonly [string, string, () => Promise<string>, string])[] = [
  [
    "names",
    "a service",
    grpc(RENEW, repeated(1, 1, repeated(2, 1, Buffer.alloc(64, "a")))),
    "1..63",
  ],
  ["metadata", "pairs", instance({ metadata: new Map(Object.entries(pairs(33))) }), "32"],
  ["metadata", "a value", instance({ metadata: new Map(Object.entries(pairs(1, 257))) }), "256"],
  ["metadata", "in all", instance({ metadata: new Map(Object.entries(pairs(20, 250))) }), "4096"],
  ["an instance", "weight", instance({ weight: 10_001 }), "10000"],
  ["an instance", "checks", service({ Checks: Array(17).fill({ TTL: "1m" }) }), "16"],
  ["an instance", "Consul's weight", service({ Weights: { Passing: 65_536 } }), "65535"],
  ["an instance", "a registration", service({ Tags: Array(600).fill("t".repeat(250)) }), "128 KiB"],
  ["Consul and Eureka", "Meta, pairs", service({ Meta: pairs(65) }), "64"],
  ["Consul and Eureka", "Meta, a value", service({ Meta: pairs(1, 513) }), "512"],
  ["a gRPC request", "bytes", grpc(RENEW, Buffer.alloc(4 * MIB + 1)), "4194304"],
  ["a gRPC request", "empty leases", grpc(RENEW, repeated(1, 2_000_000)), "more than 200000"],
  [
    "a gRPC request",
    "empty entries on a stream",
    grpc(ATTACH, repeated(2, 1, repeated(2, 2_000_000))),
    "more than 200000",
  ],
  [
    "a gRPC request",
    "empty names by xDS",
    grpc(
      "/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources",
      repeated(3, 2_000_000),
    ),
    "more than 200000",
  ],
  [
    "health and reflection",
    "bytes",
    grpc("/grpc.health.v1.Health/Check", Buffer.alloc(4_097)),
    "4096",
  ],
  ["a batch", "leases", grpc(RENEW, repeated(1, 199_000)), "more than 1000"],
  ["a batch", "Nacos", nacos(empties(1_001)), "more than 1000"],
  [
    "a page",
    "size",
    grpc("/weir.v1.RegistryService/ListServices", Buffer.from([0x10, 0xe9, 0x07])),
    "more than 1000",
  ],
  ["JSON in a request", "Nacos, values", nacos(empties(1_000_000)), "more than 100000 values"],
  ["JSON in a request", "Nacos, nesting", nacos(deep(1_000_000)), "32 levels"],
  [
    "JSON in a request",
    "Consul, values",
    consul(`{"Checks":${empties(80_000)}}`),
    "more than 10000 values",
  ],
  ["JSON in a request", "Consul, nesting", consul(deep(100_000)), "32 levels"],
  ["JSON in a request", "Eureka, values", eureka(empties(80_000)), "more than 10000 values"],
  [
    "JSON in a request",
    "Eureka, nesting",
    eureka(`{"instance":{"app":null,"metadata":{"a":${deep(100_000)}}}}`),
    "32 levels",
  ],
  ["JSON in a request", "admin, nesting", admin(deep(8_000)), "32 levels"],
  ["Consul and Eureka", "Consul, body", consul(" ".repeat(3 * MIB)), "262144 bytes"],
  ["Consul and Eureka", "Eureka, body", eureka(" ".repeat(3 * MIB)), "262144 bytes"],
  ["Consul and Eureka", "Consul, head", longHead("consul"), "32768"],
  ["Consul and Eureka", "Eureka, head", longHead("eureka"), "32768"],
  ["an admin port", "body", admin(" ".repeat(3 * MIB)), "16384 bytes"],
  ["an admin port", "head", longHead("admin"), "16384 bytes"],
  ["an admin port", "head at the agent", longHead("agentAdmin"), "16384 bytes"],
  ["DNS", "query", longQuery, "code 1"],
  ["an agent", "head", longHead("agent"), "32768"],
  ["an agent", "head by HTTP/2", longHttp2Head, "65536"],
  ["a file", "the agent's", file("agent --config", 400 * MIB), "larger than 1 MiB"],
  ["a file", "the server's", file("server --config", 400 * MIB), "larger than 1 MiB"],
  ["a file", "alarms", file(`server ${ANY_PORTS} --alarms`, 400 * MIB), "larger than 1 MiB"],
  ["a file", "tokens", file(`server ${ANY_PORTS} --token-file`, 400 * MIB), "larger than 1 MiB"],
  ["a file", "gateways", file("xds listeners", 400 * MIB), "larger than 1 MiB"],
  ["YAML", "nesting", file("agent --config", `id: ${deep(100_000)}`), "32 levels"],
  [
    "YAML",
    "values",
    file("agent --config", `instances: ${empties(300_000)}`),
    "more than 100000 values",
  ],
  [
    "YAML",
    "unknown keys",
    file("agent --config", JSON.stringify(pairs(10_000))),
    "only the first 20",
  ],
];

const manual = readFileSync("docs/reference/configuration.md", "utf8");

test.each(LIMITS)(
  "exceeding the limit for %s (%s) returns a short error that names the limit",
  async (row, _what, exceed, says) => {
    expect(manual).toContain(`\n| ${row} | `);
    const refusal = await exceed();
    expect(refusal).toContain(says);
    expect(refusal.length).toBeLessThan(16_000);
    expect(await mesh.isWell()).toBe(true);
  },
  60_000,
);
