import { createServer } from "node:net";
import { describe, expect, onTestFinished, test } from "vitest";
import type { Bus } from "../../../src/shared/nats/bus.ts";
import { freePort } from "../../support/harness/free-port.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import { openNatsBus, startNatsServer } from "../../support/replication/nats-bus.ts";
import { findNatsServer } from "../../support/replication/nats-server.ts";

/** A generous timeout that only ends a hung wait. */
const LIMIT_MS = 20_000;

const bytes = (content: string): Uint8Array => Buffer.from(content);

/** Subscribes to `subject`, and collects the received numbers in the returned array. */
function numbersAt(bus: Bus, subject: string): number[] {
  const got: number[] = [];
  bus.subscribe(subject, ({ payload }) => got.push(Number(Buffer.from(payload).toString())));
  return got;
}

/** Makes a round trip, after which the server has processed the connection's earlier subscriptions. */
async function flushSubscriptions(bus: Bus): Promise<void> {
  await bus.request("weir.test.nobody", bytes(""), LIMIT_MS).catch(() => undefined);
}

function openSockets(): number {
  return process.getActiveResourcesInfo().filter((kind) => kind === "TCPSocketWrap").length;
}

describe.skipIf(findNatsServer() === undefined)("the bus and a NATS server that fails", () => {
  test("a NATS restart under load duplicates no messages", async () => {
    const server = await startNatsServer();
    const a = openNatsBus({ servers: [server.url], name: "a" });
    const b = openNatsBus({ servers: [server.url], name: "b" });
    await Promise.all([a.connected(), b.connected()]);
    const got = numbersAt(b.bus, "weir.test.numbers");
    await flushSubscriptions(b.bus);
    let next = 0;
    const refused = new Set<number>();
    const timer = setInterval(() => {
      const isSent = a.bus.publish("weir.test.numbers", bytes(String(next)));
      if (!isSent) refused.add(next);
      next++;
    }, 5);
    onTestFinished(() => clearInterval(timer));
    await waitUntil("messages flow", () => got.length > 20);
    await server.kill();
    await waitUntil("publishes are refused", () => refused.size > 20);
    await server.start();
    await Promise.all([a.connected(), b.connected()]);
    const from = next;
    await waitUntil("messages flow again", () => (got.at(-1) ?? 0) > from + 20);
    expect(got).toEqual([...new Set(got)].sort((x, y) => x - y));
    expect(got.filter((number) => refused.has(number))).toEqual([]);
    expect(a.bus.state.droppedCount).toBe(refused.size);
    const told = a.changes.map(({ kind }) => kind).filter((kind) => kind !== "problem");
    expect(told).toEqual(["connected", "disconnected", "connected"]);
  });

  test("the bus waits for a server that is down at startup, and reports the reason", async () => {
    const port = await freePort();
    const { bus, problem, connected, log } = openNatsBus({ servers: [`nats://127.0.0.1:${port}`] });
    const change = await problem(/nothing listens there: is the server up/);
    expect(change).toMatchObject({ kind: "problem", problem: { kind: "unreachable" } });
    const got = numbersAt(bus, "weir.test.numbers");
    await startNatsServer({ port });
    await connected();
    expect(bus.state.serverName).not.toBe("");
    const other = openNatsBus({ servers: [`127.0.0.1:${port}`] });
    await other.connected();
    other.bus.publish("weir.test.numbers", bytes("1"));
    await waitUntil("the early subscription hears", () => got.length === 1);
    // The failure is logged once, regardless of the number of retries.
    expect(log.linesWith("nothing listens")).toHaveLength(1);
  });

  test("the bus detects a frozen server under load, with bounded memory and no leaked sockets", async () => {
    const server = await startNatsServer();
    const { bus, changes, problem, connected } = openNatsBus({
      servers: [server.url],
      pingIntervalMs: 250,
      dialTimeoutMs: 100,
    });
    await connected();
    const socketsBefore = openSockets();
    server.signal("SIGSTOP");
    onTestFinished(() => server.signal("SIGCONT"));
    const payload = new Uint8Array(512 * 1024);
    let sent = 0;
    while (bus.publish("weir.test.bulk", payload)) sent++;
    expect(sent).toBeLessThanOrEqual(64);
    expect(sent).toBeGreaterThan(8);
    await problem(/answers no pings: is it overloaded or frozen/);
    expect(bus.state.isConnected).toBe(false);
    await waitUntil("it was tried five times", () => {
      const silent = changes.filter(
        (change) => change.kind === "problem" && /sends nothing/.test(change.problem.message),
      );
      return silent.length >= 5;
    });
    // The abandoned socket stays open until the server reads from it. Reconnect attempts leak no sockets.
    expect(openSockets()).toBeLessThanOrEqual(socketsBefore + 2);
    server.signal("SIGCONT");
    await connected();
    expect(bus.publish("weir.test.bulk", bytes("1"))).toBe(true);
  });

  test("a bus whose server is frozen can be closed", async () => {
    const server = await startNatsServer();
    const { bus, connected } = openNatsBus({ servers: [server.url] });
    await connected();
    server.signal("SIGSTOP");
    onTestFinished(() => server.signal("SIGCONT"));
    bus.publish("weir.test.bulk", new Uint8Array(1024 * 1024));
    await bus.close();
    expect(bus.state.isConnected).toBe(false);
  });

  test("the bus enforces the server's max_payload, including a new limit after a restart", async () => {
    const server = await startNatsServer({ config: "max_payload: 64KB" });
    const { bus, connected } = openNatsBus({ servers: [server.url] });
    await connected();
    expect(bus.state.maxPayloadBytes).toBe(65_536);
    expect(bus.publish("weir.test.bulk", new Uint8Array(65_536))).toBe(true);
    expect(bus.publish("weir.test.bulk", new Uint8Array(65_537))).toBe(false);
    await flushSubscriptions(bus);
    expect(bus.state).toMatchObject({ isConnected: true, reconnectCount: 0 });
    await server.stop();
    await startNatsServer({ port: server.port, config: "max_payload: 8KB" });
    await waitUntil("it is back", () => bus.state.reconnectCount === 1);
    expect(bus.state.maxPayloadBytes).toBe(8_192);
    expect(bus.publish("weir.test.bulk", new Uint8Array(65_536))).toBe(false);
  });

  test("the bus moves from a server that is shutting down to another server without disconnecting", async () => {
    const [port1, port2] = [await freePort(), await freePort()];
    const routes = [await freePort(), await freePort()];
    const cluster = (own: number): string =>
      `cluster { name: "c", listen: "127.0.0.1:${routes[own]}", routes: [${routes.map((port) => `"nats://127.0.0.1:${port}"`).join(", ")}] }`;
    const one = await startNatsServer({ port: port1, config: cluster(0) });
    const other = await startNatsServer({ port: port2, config: cluster(1) });
    const mover = openNatsBus({ servers: [one.url, other.url] });
    await mover.connected();
    const first = mover.bus.state.server;
    const [leaving, staying] = first === one.url ? [one, other] : [other, one];
    const witness = openNatsBus({ servers: [staying.url], name: "witness" });
    await witness.connected();
    const got = numbersAt(mover.bus, "weir.test.numbers");
    await flushSubscriptions(mover.bus);
    const socketsBefore = openSockets();
    leaving.signal("SIGUSR2");
    await mover.problem(/is shutting down: moving to another one/);
    await waitUntil("it moved", () => mover.bus.state.server === staying.url);
    // Until the drain ends, both connections are subscribed, so that no message is lost.
    await waitUntil("the former connection is drained", () => openSockets() <= socketsBefore);
    let next = 0;
    await waitUntil("messages arrive at the new place", () => {
      witness.bus.publish("weir.test.numbers", bytes(String(next++)));
      return got.length > 3;
    });
    expect(got).toEqual([...new Set(got)]);
    const told = mover.changes.map(({ kind }) => kind).filter((kind) => kind !== "problem");
    expect(told).toEqual(["connected", "connected"]);
  });

  test("a request to a subscriber that has just left fails immediately with no-responders", async () => {
    const server = await startNatsServer();
    const a = openNatsBus({ servers: [server.url] });
    const b = openNatsBus({ servers: [server.url] });
    await Promise.all([a.connected(), b.connected()]);
    b.bus.subscribe("weir.test.pull", (message) => message.reply(bytes("here")));
    await flushSubscriptions(b.bus);
    const answer = await a.bus.request("weir.test.pull", bytes(""), LIMIT_MS);
    expect(Buffer.from(answer).toString()).toBe("here");
    await b.bus.close();
    const asked = a.bus.request("weir.test.pull", bytes(""), 600_000);
    await expect(asked).rejects.toMatchObject({
      name: "BusRequestError",
      reason: "no-responders",
      subject: "weir.test.pull",
    });
  });

  test("the bus sends no reply to a subject outside its reply inbox prefix", async () => {
    const server = await startNatsServer();
    const us = openNatsBus({ servers: [server.url] });
    const foreign = openNatsBus({ servers: [server.url], inboxPrefix: "weir.test.v1.0.delta" });
    const witness = openNatsBus({ servers: [server.url] });
    await Promise.all([us.connected(), foreign.connected(), witness.connected()]);
    const replies: boolean[] = [];
    us.bus.subscribe("weir.test.pull", (message) => replies.push(message.reply(bytes("ours"))));
    const heard: string[] = [];
    witness.bus.subscribe("weir.test.v1.>", ({ subject }) => heard.push(subject));
    await Promise.all([flushSubscriptions(us.bus), flushSubscriptions(witness.bus)]);
    const asked = foreign.bus.request("weir.test.pull", bytes(""), 50);
    await expect(asked).rejects.toMatchObject({ reason: "timeout" });
    await waitUntil(() => expect(replies).toEqual([false]));
    // After these round trips, any reply would have reached the `witness` client.
    await flushSubscriptions(us.bus);
    await flushSubscriptions(witness.bus);
    expect(heard).toEqual([]);
  });

  test("the bus rejects invalid subscription patterns and patterns that overlap its reply inbox", () => {
    const { bus } = openNatsBus({ servers: ["127.0.0.1:1"] });
    expect(() => bus.subscribe("weir.test.>", () => undefined)).toThrow(/replies arrive/);
    expect(() => bus.subscribe("weir.*.inbox.>", () => undefined)).toThrow(/replies arrive/);
    expect(() => bus.subscribe("weir..x", () => undefined)).toThrow(/not a valid subject pattern/);
  });

  test("the bus delivers arbitrary bytes, and stays connected when a listener throws", async () => {
    const server = await startNatsServer();
    const us = openNatsBus({ servers: [server.url] });
    const foreign = openNatsBus({ servers: [server.url] });
    await Promise.all([us.connected(), foreign.connected()]);
    const got: string[] = [];
    us.bus.subscribe("weir.test.x.>", ({ payload }) => {
      got.push(Buffer.from(payload).toString("hex"));
      throw new Error("planted");
    });
    await flushSubscriptions(us.bus);
    const garbage = ["", "00", "0d0a", "ff".repeat(5_000), "4d5347207820310d0a"];
    for (const hex of garbage) foreign.bus.publish("weir.test.x.y", Buffer.from(hex, "hex"));
    await waitUntil("all arrived", () => got.length === garbage.length);
    expect(got).toEqual(garbage);
    expect(us.bus.state).toMatchObject({ isConnected: true, listenerErrorCount: 5 });
    expect(us.log.linesWith("error: a bus listener threw an error")).toHaveLength(3);
  });
});

describe("a server that is not NATS", () => {
  async function answering(text: string | undefined): Promise<string> {
    const server = createServer((socket) => {
      if (text === undefined) socket.destroy();
      else socket.write(text);
    });
    return `nats://${(await serveLocally(server)).address}`;
  }

  test.each([
    ["a web server", "HTTP/1.1 400 Bad Request\r\n\r\n", /does not speak NATS: is the port right/],
    ["one that hangs up", undefined, /closed the connection without a greeting|was reset/],
    ["endless words", `INFO ${"x".repeat(70_000)}`, /does not speak NATS/],
    ["a silent one", "", /accepts connections but sends nothing/],
    ["broken words", "INFO {broken\r\n", /its greeting cannot be parsed: is the port right/],
  ])(
    "the bus reports a server that does not speak NATS, and tries again: %s",
    async (_, text, pattern) => {
      const { bus, changes, problem } = openNatsBus({
        servers: [await answering(text)],
        dialTimeoutMs: 100,
      });
      await problem(pattern);
      await waitUntil("it is tried again", () => changes.length >= 2);
      expect(bus.state.isConnected).toBe(false);
    },
  );

  test("an outage of several NATS servers is logged once per server", async () => {
    const servers = [await answering("HTTP/1.1"), await answering("HTTP/1.1")];
    const { changes, log } = openNatsBus({ servers });
    await waitUntil("each was tried twice", () => changes.length >= 4);
    expect(log.linesWith("does not speak NATS")).toHaveLength(2);
  });

  test("the bus reports a host name that does not resolve", async () => {
    const { problem } = openNatsBus({ servers: ["nats://weir-test.invalid:4222"] });
    await problem(/no such host: check the name|name server/);
  });
});
