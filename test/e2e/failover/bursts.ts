/** Request bursts that a proxy with default settings must serve without failures. */
import type { Socket } from "node:net";
import { setTimeout as delay } from "node:timers/promises";
import { FaultableInstance } from "../../support/proxy/faultable-instance.ts";
import { createTcpSender, type SendRequest } from "../../support/proxy/request-senders.ts";
import type { ServiceClient, ServiceUnderTest } from "./callers.ts";
import type { CallerKind, CallerProtocol } from "./scenarios.ts";

/** The client timeout. Longer than Weir's request timeout, so that the proxy times out first. */
const PATIENCE_MS = 20_000;

const OVERLOAD = { requests: 3_000, pauseMs: 200, runMs: 10, maxMs: 8_000 };

export interface RequestBurst extends ServiceUnderTest {
  readonly count: number;
  /** Resolves with the number of requests that were served. */
  run(way: ServiceClient): Promise<number>;
}

type Kind = (way: ServiceClient, count: number) => Promise<number>;

/** Starts an instance for each burst, and returns the bursts ready to run. */
export function prepareBursts(isSmall: boolean): Promise<RequestBurst[]> {
  const burst = async (
    name: string,
    [caller, protocol]: readonly [CallerKind, CallerProtocol],
    kind: Kind,
    count: number,
    delayMs = 0,
  ): Promise<RequestBurst> => {
    const service = `${name}-${caller}`;
    const instances = [await FaultableInstance.start({ service, name: "a", protocol, delayMs })];
    return { service, caller, protocol, instances, count, run: (way) => kind(way, count) };
  };
  const slow = (way: readonly [CallerKind, CallerProtocol]) =>
    burst("slow", way, ({ send }, count) => served(send, count), 2_000, 5_000);
  const held = (caller: CallerKind) => burst("held", [caller, "tcp"], heldConnections, 1_000);
  if (isSmall) return Promise.all([held("agent-tcp")]);
  return Promise.all([
    ...(["agent-http1", "workers", "gateway", "library", "mtls"] as const).map((caller) =>
      slow([caller, "http1"]),
    ),
    slow(["agent-grpc", "grpc"]),
    ...(["agent-tcp", "workers", "mtls"] as const).map(held),
    burst("after-overload", ["agent-grpc", "grpc"], afterOverload, 500),
  ]);
}

async function served(send: SendRequest, count: number): Promise<number> {
  const names = await Promise.all(Array.from({ length: count }, () => send(PATIENCE_MS)));
  return names.filter((name) => name !== undefined).length;
}

/** Keeps all connections open until each has a reply, as a database pool does. @returns how many stayed open */
async function heldConnections({ proxy }: ServiceClient, count: number): Promise<number> {
  const sockets: Socket[] = [];
  const send = createTcpSender(proxy?.port ?? 0, (socket) => sockets.push(socket));
  await served(send, count);
  const open = sockets.filter((socket) => !socket.destroyed);
  for (const socket of sockets) socket.end();
  return open.length;
}

/** Overloads the proxy by suspending it for 95 % of the time under load. One second later, sends `count` requests. */
async function afterOverload({ send, proxy }: ServiceClient, count: number): Promise<number> {
  const endMs = performance.now() + OVERLOAD.maxMs;
  let isDone = false;
  const batch = served(send, OVERLOAD.requests).then(() => {
    isDone = true;
  });
  while (!isDone && performance.now() < endMs) {
    proxy?.program.signal("SIGSTOP");
    await delay(OVERLOAD.pauseMs);
    proxy?.program.signal("SIGCONT");
    await delay(OVERLOAD.runMs);
  }
  await batch;
  await delay(1_000);
  return served(send, count);
}
