import { type ConnectionEvents, ConnectionLoop } from "../../../src/client/connection-loop.ts";
import { ReplicaList } from "../../../src/client/replica-list.ts";
import type { Random } from "../../../src/shared/core/random.ts";
import type { NameResolver } from "../../../src/shared/network/name-resolver.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { FakeLog } from "./fake-streams.ts";

/** A random source that makes every backoff take its longest wait, so that tests can check the upper bounds. */
export const maxJitter: Random = () => 0.999_999;

class Opened {
  readonly address: string;
  readonly events: ConnectionEvents;
  isClosed = false;

  constructor(address: string, events: ConnectionEvents) {
    this.address = address;
    this.events = events;
  }

  close(): void {
    this.isClosed = true;
  }
}

/** Starts a connection loop on a fake clock. The test acts as the servers. */
export function startConnectionLoop(
  addresses: readonly string[] = ["one:1"],
  random: Random = maxJitter,
  resolver?: NameResolver,
) {
  const clock = new FakeClock();
  const log = new FakeLog();
  const opened: Opened[] = [];
  let lost = 0;
  const loop = new ConnectionLoop({
    purpose: "test",
    replicas: new ReplicaList(addresses, random),
    resolver,
    clock,
    random,
    log,
    silenceFactor: 2.5,
    open({ address }, events) {
      const connection = new Opened(address, events);
      opened.push(connection);
      return connection;
    },
    lost: () => {
      lost++;
    },
  });
  loop.start();
  const last = () => {
    const connection = opened.at(-1);
    if (connection === undefined) throw new Error("nothing was opened");
    return connection;
  };
  return { clock, log, opened, loop, last, lostCount: () => lost };
}
