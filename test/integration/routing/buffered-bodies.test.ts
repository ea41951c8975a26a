import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { readdirSync, rmSync, writeFileSync } from "node:fs";
import { type IncomingHttpHeaders, request } from "node:http";
import { connect as connectHttp2 } from "node:http2";
import { connect } from "node:net";
import type { Readable, Writable } from "node:stream";
import { text } from "node:stream/consumers";
import { describe, expect, onTestFinished, test } from "vitest";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { aServer } from "../../support/mesh/mesh.ts";
import { aPlainGateway } from "../../support/mesh/routed-gateway.ts";
import { aRoutedMesh, sendRoutedHttp1 } from "../../support/mesh/routed-mesh.ts";

const TO_ORDERS = { backends: [{ service: "orders" }] };

async function aSite(spec: object, protocol: "http1" | "http2" = "http1") {
  const mesh = await aRoutedMesh(protocol);
  await mesh.instance("v1");
  await mesh.route({ bufferBody: true, rules: [TO_ORDERS], ...spec }, "edge");
  const stateDir = scratchFolder();
  const { address } = await aPlainGateway(mesh.address, { stateDir });
  return { mesh, address, stateDir };
}

interface Upload {
  readonly body: Writable;
  readonly status: Promise<number>;
  /** The part of the response's body that has arrived. */
  received(): string;
}

function anUpload(body: Writable, response: Promise<[number, Readable]>): Upload {
  let received = "";
  const status = response.then(([code, answer]) => {
    answer.on("error", () => undefined).on("data", (part) => (received += part));
    return code;
  });
  return { body, status, received: () => received };
}

const CLIENTS = {
  http1(address: string, headers: object = {}, path = "/"): Upload {
    const body = request(`http://${address}${path}`, {
      method: "POST",
      agent: false,
      headers: { ...headers },
    });
    body.on("error", () => undefined).flushHeaders();
    return anUpload(
      body,
      new Promise((resolve) =>
        body.on("response", (answer) => resolve([answer.statusCode ?? 0, answer])),
      ),
    );
  },
  http2(address: string, headers: object = {}, path = "/"): Upload {
    const session = connectHttp2(`http://${address}`).on("error", () => undefined);
    onTestFinished(() => session.destroy());
    const body = session
      .request({ ":path": path, ":method": "POST", ...headers })
      .on("error", () => undefined);
    return anUpload(
      body,
      new Promise((resolve) =>
        body.on("response", (answer) => resolve([Number(answer[":status"]), body])),
      ),
    );
  },
};

function write(body: Writable, data: string): Promise<unknown> {
  return new Promise((resolve) => body.write(data, resolve));
}

describe.each(["http1", "http2"] as const)("with an %s client", (name) => {
  const open = CLIENTS[name];
  const post = (address: string, length: number, headers: object = {}): Promise<number> => {
    const { body, status } = open(address, headers);
    body.end("x".repeat(length));
    return status;
  };

  test.each(["http1", "http2"] as const)(
    "a body of any size reaches an %s instance whole, with its length",
    async (protocol) => {
      const { mesh, address, stateDir } = await aSite({}, protocol);
      for (const length of [0, 10, 65_536, 65_538, 3_000_000]) {
        for (const headers of [{}, { "content-length": length }, { trailer: "x-sum" }]) {
          const sent = randomBytes(length / 2).toString("hex");
          const { body, status } = open(address, headers);
          await write(body, sent.slice(0, 3));
          body.end(sent.slice(3));
          expect(await status).toBe(200);
          const seen = mesh.seen.at(-1);
          expect([
            seen?.body === sent,
            seen?.headers["content-length"] ?? "0",
            seen?.headers["transfer-encoding"],
          ]).toEqual([true, `${length}`, undefined]);
        }
      }
      expect(readdirSync(stateDir).filter((file) => file.startsWith("body"))).toEqual([]);
    },
  );

  test("an instance sees no request until its body is complete, unless the rule streams", async () => {
    const paths: unknown[] = [];
    const backends = [{ service: "slow" }];
    const streams = { matches: [{ path: { prefix: "/stream" } }], bufferBody: false, backends };
    const { mesh, address } = await aSite({ rules: [streams, { backends }] });
    const server = await aServer((incoming, response) => {
      paths.push(incoming.url);
      incoming.resume().on("end", () => response.end());
    });
    await mesh.register("slow", server.port, {}, "slow");
    const [held, abandoned, streamed] = [
      open(address, {}, "/held"),
      open(address, {}, "/gone"),
      open(address, {}, "/stream"),
    ];
    for (const { body } of [held, abandoned, streamed]) await write(body, "x".repeat(200_000));
    await waitUntil(() => expect(paths).toEqual(["/stream"]));
    abandoned.body.destroy();
    for (const { body } of [held, streamed]) body.end();
    expect([await held.status, await streamed.status, paths]).toEqual([
      200,
      200,
      ["/stream", "/held"],
    ]);
  });

  test("the gateway itself answers Expect: 100-continue", async () => {
    const { mesh, address } = await aSite({});
    const { body, status } = open(address, { expect: "100-continue", "content-length": 2 });
    await once(body, "continue");
    body.end("ab");
    expect([await status, mesh.seen[0]?.body, mesh.seen[0]?.headers.expect]).toEqual([
      200,
      "ab",
      undefined,
    ]);
  });

  test.each([
    { bufferBody: { memory: "10kB", disk: "100kB" } },
    { bufferBody: { memory: "100kB", disk: 0 } },
    { maxBody: "100kB" },
  ])("beyond the limit of %j, a body gets 413", async (spec) => {
    const { mesh, address } = await aSite(spec);
    const statuses = [
      await post(address, 100_001),
      await post(address, 100_001, { "content-length": 100_001 }),
      await post(address, 100_000),
    ];
    expect([statuses, mesh.seen.length]).toEqual([[413, 413, 200], 1]);
  });

  test("a body gets 503 while others fill the disk limit, whose room a client frees by leaving", async () => {
    const { address } = await aSite({ bufferBody: { memory: "1KiB", disk: "100kB" } });
    await waitUntil(async () => {
      const { body } = open(address);
      await write(body, "x".repeat(60_000));
      const status = await post(address, 60_000);
      body.destroy();
      expect(status).toBe(503);
    });
    await waitUntil(async () => expect(await post(address, 100_000)).toBe(200));
  });

  test("a body that the disk refuses gets 503, and a short one still passes", async () => {
    const { mesh, address, stateDir } = await aSite({});
    rmSync(stateDir, { recursive: true });
    writeFileSync(stateDir, "");
    expect([await post(address, 200_000), await post(address, 100), mesh.seen.length]).toEqual([
      503, 200, 1,
    ]);
  });

  describe("without bufferBody", () => {
    const JSON_TYPE = { "content-type": "application/json" };

    /** A site whose server echoes each part of a body at once, and records the request heads. */
    async function anEchoSite(spec: object = {}) {
      const rules = [{ backends: [{ service: "echo" }] }];
      const site = await aSite({ bufferBody: undefined, rules, ...spec });
      const heads: IncomingHttpHeaders[] = [];
      const server = await aServer((incoming, response) => {
        heads.push(incoming.headers);
        incoming.on("error", () => undefined).pipe(response);
      });
      await site.mesh.register("echo", server.port, {}, "echo");
      return { ...site, heads };
    }

    test("a chunked body reaches an HTTP/1.1 instance with its length", async () => {
      const { mesh, address } = await aSite({ bufferBody: undefined });
      const expecting = { ...JSON_TYPE, expect: "100-continue" };
      const bodies = [
        [29, {}],
        [29, expecting],
        [3_000_000, JSON_TYPE],
      ] as const;
      for (const [length, headers] of bodies) {
        expect(await post(address, length, headers)).toBe(200);
        const seen = mesh.seen.at(-1);
        expect([seen?.headers["content-length"], seen?.body.length]).toEqual([`${length}`, length]);
      }
    });

    test("a slow upload occupies no instance, but a huge one, one with Expect and one with trailers stream", async () => {
      const { address, heads } = await anEchoSite();
      const requests = {
        slow: { ...JSON_TYPE, "content-length": 500_000 },
        huge: { "content-length": 5 * 2 ** 30 },
        expecting: { "content-length": 500_000, expect: "100-continue" },
        trailing: { ...JSON_TYPE, trailer: "x-sum" },
      };
      const uploads = Object.entries(requests).map(([id, more]) => open(address, { id, ...more }));
      for (const { body } of uploads) await write(body, "x".repeat(20_000));
      await waitUntil(() =>
        expect(heads.map(({ id }) => id).sort()).toEqual(["expecting", "huge", "trailing"]),
      );
      expect(heads.find(({ id }) => id === "expecting")?.expect).toBe("100-continue");
      uploads[0]?.body.end("x".repeat(480_000));
      expect(await uploads[0]?.status).toBe(200);
      for (const { body } of uploads) body.destroy();
    });

    test("a client that waits for the answer to each message gets a stream in both directions", async () => {
      const { address } = await anEchoSite();
      const { body, received } = open(address, { "content-type": "application/x-ndjson" });
      for (const lines of ["1\n", "1\n2\n", "1\n2\n3\n"]) {
        body.write(lines.slice(-2));
        await waitUntil(() => expect(received()).toBe(lines));
      }
      body.end();
    });

    test("a chunked body that outgrows the buffer, or that the disk refuses, streams whole", async () => {
      const { address, stateDir, heads } = await anEchoSite();
      const echoes = async (length: number): Promise<void> => {
        const sent = randomBytes(length / 2).toString("hex");
        const { body, received } = open(address, JSON_TYPE);
        body.write(sent);
        // The instance has the body although the client has not ended it.
        await waitUntil(() => expect(received().length).toBe(length));
        body.end("!");
        await waitUntil(() => expect(received() === `${sent}!`).toBe(true));
      };
      await echoes(36_000_000);
      rmSync(stateDir, { recursive: true });
      writeFileSync(stateDir, "");
      await echoes(3_000_000);
      expect(heads.map((one) => one["transfer-encoding"])).toEqual(["chunked", "chunked"]);
    });

    test("maxBody also stops a body that has begun to stream", async () => {
      const rules = [{ backends: [{ service: "sink" }] }];
      const { mesh, address } = await aSite({ bufferBody: undefined, maxBody: "100kB", rules });
      const events: string[] = [];
      const server = await aServer((incoming) => {
        events.push("begun");
        incoming.resume().on("close", () => events.push(incoming.complete ? "whole" : "aborted"));
      });
      await mesh.register("sink", server.port, {}, "sink");
      const { body, status } = open(address);
      body.write("x".repeat(60_000));
      await waitUntil(() => expect(events).toEqual(["begun"]));
      body.end("x".repeat(60_000));
      expect(await status).toBe(413);
      await waitUntil(() => expect(events).toEqual(["begun", "aborted"]));
    });

    test.each([
      [{ connection: "close" }, 502],
      [{ server: "gunicorn" }, 502],
      // Other servers may go on reading after an early response.
      [{}, 200],
    ])("a streamed body that a server confirms early with %j gets %i", async (given, expected) => {
      const rules = [{ backends: [{ service: "wsgi" }] }];
      const { mesh, address } = await aSite({ bufferBody: undefined, rules });
      const headers = { ...given, "content-length": 5 };
      const server = await aServer((_, response) => response.writeHead(200, headers).end("got 0"));
      await mesh.register("wsgi", server.port, {}, "wsgi");
      const { body, status } = open(address);
      body.write("the start of a long upload");
      expect(await status).toBe(expected);
      body.destroy();
      expect(await post(address, 29, JSON_TYPE)).toBe(200);
    });

    test("a body for an HTTP/2 instance is not buffered", async () => {
      const { mesh, address } = await aSite({ bufferBody: undefined }, "http2");
      expect(await post(address, 29, JSON_TYPE)).toBe(200);
      expect(mesh.seen[0]?.headers["content-length"]).toBeUndefined();
    });
  });

  test("a buffered body is mirrored", async () => {
    const rule = { ...TO_ORDERS, mirror: { service: "copy" } };
    const { mesh, address } = await aSite({ rules: [rule] });
    await mesh.instance("copy", "copy");
    await waitUntil(async () => {
      expect(await post(address, 5_000)).toBe(200);
      expect(mesh.seen.map(({ id }) => id)).toContain("copy");
    });
    expect(new Set(mesh.seen.map(({ body }) => body.length))).toEqual(new Set([5_000]));
  });
});

test("pipelined requests keep their bodies apart, and a malformed body gets 400", async () => {
  const { mesh, address } = await aSite({});
  await sendRoutedHttp1(address, "/", { host: "a" });
  const exchange = (bytes: string): Promise<string> => {
    const socket = connect(Number(address.split(":")[1]), "127.0.0.1");
    socket.write(bytes);
    return text(socket);
  };
  const head = "POST / HTTP/1.1\r\nhost: a\r\ntransfer-encoding: chunked\r\n";
  const long = "x".repeat(0x30000);
  const answers = await exchange(
    `${head}\r\n30000\r\n${long}\r\n0\r\nx-sum: 1\r\n\r\n${head}connection: close\r\n\r\n1\r\na\r\n1\r\nb\r\n0\r\n\r\n`,
  );
  expect(answers.match(/HTTP\/1.1 200/g)).toHaveLength(2);
  expect(mesh.seen.slice(1).map(({ body }) => body)).toEqual([long, "ab"]);
  expect(await exchange(`${head}\r\n30000\r\n${long}\r\nzz\r\n`)).toMatch(/^HTTP\/1.1 400/);
  expect(mesh.seen).toHaveLength(3);
});
