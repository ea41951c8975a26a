/** Harmless conditions of a Redis primary whose backup is its replica. */
import { connect, type Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import type { Random } from "../../../../src/shared/core/random.ts";
import { Fixture } from "../../../support/harness/fixture.ts";
import { waitUntil } from "../../../support/harness/wait-until.ts";
import type { SendRequest } from "../../../support/proxy/request-senders.ts";
import { type Redis, startRedis } from "../../../support/third-party/redis.ts";
import { between, type HarmlessCondition, PATIENCE_MS, sendVolley } from "./condition.ts";

const POOL_SIZE = 8;

function open(port: number): Socket {
  return connect(port, "127.0.0.1").on("error", () => undefined);
}

/** Resolves with the reply, or with `undefined` if the connection ends. A timeout closes the connection. */
function ask(socket: Socket, command: string, patienceMs: number): Promise<string | undefined> {
  return new Promise((resolve) => {
    const timer = setTimeout(() => socket.destroy(), patienceMs);
    const end = (reply: unknown): void => {
      clearTimeout(timer);
      socket.off("data", end).off("close", end);
      resolve(Buffer.isBuffer(reply) ? String(reply) : undefined);
    };
    socket.on("data", end).on("close", end).write(`${command}\r\n`);
  });
}

function askOnce(port: number, command: string): Promise<string | undefined> {
  const socket = open(port);
  return ask(socket, command, PATIENCE_MS.impatient).finally(() => socket.destroy());
}

/** Like most Redis clients, the writer keeps a connection on which it has received `READONLY`. */
function createWriter(port: number, maxIdle: number): SendRequest {
  let idle: Socket[] = [];
  Fixture.current.defer(() => idle.map((socket) => socket.destroy()));
  return async (patienceMs) => {
    idle = idle.filter(({ writable }) => writable);
    const socket = idle.shift() ?? open(port);
    const reply = await ask(socket, "SET order 1", patienceMs);
    if (idle.length < maxIdle) idle.push(socket);
    else socket.end();
    return reply === "+OK\r\n" ? "primary" : undefined;
  };
}

type Disturbance = (parts: {
  primary: Redis;
  proxyPort: number;
  random: Random;
}) => Promise<unknown>;

function condition(name: string, maxIdle: number, disturb: Disturbance): HarmlessCondition {
  return {
    name,
    callers: [
      ["agent-tcp", "tcp"],
      ["workers", "tcp"],
      ["mtls", "tcp"],
    ],
    patienceMs: PATIENCE_MS.impatient,
    async start({ stage, service, protocol, random }) {
      const primary = await startRedis(["--repl-diskless-sync-delay", "0"]);
      stage.onClose(primary.stop);
      const replica = await startRedis(["--replicaof", "127.0.0.1", `${primary.port}`]);
      stage.onClose(replica.stop);
      await waitUntil("the Redis replica is in sync", async () =>
        (await askOnce(replica.port, "INFO replication"))?.includes("master_link_status:up"),
      );
      return {
        instances: [
          { port: primary.port, spec: { service, protocol, name: "primary" } },
          { port: replica.port, spec: { service, protocol, name: "replica", role: "backup" } },
        ],
        baseline: createWriter(primary.port, maxIdle),
        loadThrough: ({ proxy }) => createWriter(proxy?.port ?? 0, maxIdle),
        disturb: ({ proxy }) => disturb({ primary, proxyPort: proxy?.port ?? 0, random }),
      };
    },
  };
}

const pause: Disturbance = async ({ primary, random }) => {
  primary.signal("SIGSTOP");
  await delay(between(random, 3_500, 5_000));
  primary.signal("SIGCONT");
};

function volleysOf(command: string): Disturbance {
  return async ({ proxyPort, random }) => {
    for (let i = 0; i < 5; i++)
      await Promise.all([sendVolley(random, () => askOnce(proxyPort, command)), delay(1_200)]);
  };
}

/** Redis closes the connection without a reply when it recognises HTTP. */
const speakHttp = volleysOf("POST / HTTP/1.1\r\nHost: redis\r\n");

export const REDIS_CONDITIONS: readonly HarmlessCondition[] = [
  condition("Redis pauses, pooled connections", POOL_SIZE, pause),
  condition("Redis pauses, new connections", 0, pause),
  condition("an HTTP client calls Redis, new connections", 0, speakHttp),
  condition("abandoned blocking reads from Redis, new connections", 0, volleysOf("BLPOP jobs 0")),
];
