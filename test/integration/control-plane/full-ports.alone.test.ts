import { once } from "node:events";
import type { Socket } from "node:net";
import { encode } from "dns-packet";
import { expect, onTestFinished, test } from "vitest";
import { scratchFolder } from "../../support/harness/scratch-folder.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import {
  connectIgnoringErrors,
  rawGetRequest,
  sendAndReadAll,
  startSmallHeapMesh,
} from "./limited-mesh.ts";

async function aMesh() {
  const mesh = await startSmallHeapMesh(scratchFolder());
  onTestFinished(async () => void (await mesh.stop()));
  const body = JSON.stringify({ Name: "a", Port: 80, Check: { TTL: "5m" } });
  await fetch(`http://${mesh.at.consul}/v1/agent/service/register`, { method: "PUT", body });
  return mesh;
}

/**
 * Opens `count` connections that each send `bytes`.
 * @returns an array that collects the data they receive
 */
async function crowd(address: string, count: number, bytes: string): Promise<string[]> {
  const sockets: Socket[] = [];
  const received: string[] = [];
  onTestFinished(() => {
    for (const socket of sockets) socket.destroy();
  });
  while (sockets.length < count) {
    const some = Array.from({ length: Math.min(256, count - sockets.length) }, () =>
      connectIgnoringErrors(address),
    );
    sockets.push(...some);
    for (const socket of some)
      socket.on("data", (data) => received.push(String(data))).write(bytes);
    await Promise.all(some.map((socket) => once(socket, "connect")));
  }
  return received;
}

test("the admin port still answers health probes when it has reached its limits", async () => {
  const mesh = await aMesh();
  const { admin } = mesh.at;
  const { version } = (await (await fetch(`http://${admin}/endpoints?service=a`)).json()) as {
    version: string;
  };
  const received = await crowd(
    admin,
    1_025,
    rawGetRequest(`/endpoints?service=a&after=${version}&wait=300`, ""),
  );
  await waitUntil(() =>
    expect(received.join("")).toMatch(/^HTTP\/1.1 503.*limit of 1024 waiting queries/s),
  );
  expect(await sendAndReadAll(admin, rawGetRequest("/services"))).toContain("200 OK");
  // Idle connections are closed after a few seconds, so each attempt opens new connections.
  const whenFull = async () => {
    await crowd(admin, 1_024, "");
    return Promise.all(
      ["/services", "/healthz"].map((path) => sendAndReadAll(admin, rawGetRequest(path))),
    );
  };
  await waitUntil(async () =>
    expect(await whenFull()).toEqual([
      expect.stringContaining("limit of 2048 connections"),
      expect.stringContaining("200 OK"),
    ]),
  );
}, 180_000);

test("Consul heartbeats are still served when blocking queries reach their limit", async () => {
  const mesh = await aMesh();
  const { consul } = mesh.at;
  const index = (await fetch(`http://${consul}/v1/health/service/b`)).headers.get("x-consul-index");
  const received = await crowd(
    consul,
    4_097,
    rawGetRequest(`/v1/health/service/b?index=${index}`, ""),
  );
  await waitUntil(() =>
    expect(received.join("")).toMatch(/^HTTP\/1.1 503.*limit of 4096 waiting queries/s),
  );
  expect(
    await sendAndReadAll(
      consul,
      rawGetRequest("/v1/agent/check/pass/service:a").replace("GET", "PUT"),
    ),
  ).toContain("200 OK");
  await crowd(consul, 4_096, "");
  await waitUntil(async () =>
    expect(await sendAndReadAll(consul, rawGetRequest("/v1/status/leader"))).toContain(
      "limit of 8192 connections",
    ),
  );
  expect(await mesh.isWell()).toBe(true);
}, 180_000);

test("the DNS port answers REFUSED when it has reached its limit", async () => {
  const { at } = await aMesh();
  await crowd(at.dns, 256, "");
  const query = encode({ type: "query", questions: [{ type: "A", name: "a.weir" }] });
  const response = await sendAndReadAll(
    at.dns,
    Buffer.concat([Buffer.from([0, query.length]), query]),
  );
  expect(response.charCodeAt(5) & 0xf).toBe(5);
}, 180_000);
