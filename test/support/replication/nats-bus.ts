import { onTestFinished } from "vitest";
import { NatsBus, type NatsBusOptions } from "../../../src/replication/bus/nats-bus.ts";
import type { BusStateChange } from "../../../src/shared/nats/bus.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { FakeLog } from "../client/fake-streams.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { type NatsServerOptions, NatsServerProcess } from "./nats-server.ts";

/** Prefix of the subjects for replies. */
export const INBOX_PREFIX = "weir.test.inbox";

/** Starts a nats-server that stops when the test ends. */
export async function startNatsServer(options: NatsServerOptions = {}): Promise<NatsServerProcess> {
  const server = await NatsServerProcess.start(options);
  onTestFinished(() => server.stop());
  return server;
}

/** A bus, with its reported changes and log lines. */
export interface RecordedNatsBus {
  readonly bus: NatsBus;
  readonly changes: readonly BusStateChange[];
  readonly log: FakeLog;
  /** Resolves when the bus is connected. */
  connected(): Promise<void>;
  /** Resolves with the first problem or disconnect whose message matches. */
  problem(pattern: RegExp): Promise<BusStateChange>;
}

/** A bus that is closed when the test ends. */
export function openNatsBus(
  options: Partial<NatsBusOptions> & { servers: string[] },
): RecordedNatsBus {
  const log = new FakeLog();
  const bus = new NatsBus({
    name: "test",
    inboxPrefix: INBOX_PREFIX,
    clock: systemClock,
    random: Math.random,
    log,
    ...options,
  });
  onTestFinished(() => bus.close());
  const changes: BusStateChange[] = [];
  bus.onState((change) => changes.push(change));
  const isAbout = (change: BusStateChange, pattern: RegExp): boolean =>
    change.kind !== "connected" && pattern.test(change.problem.message);
  return {
    bus,
    changes,
    log,
    connected: async () => {
      await waitUntil("the bus is connected", () => bus.state.isConnected);
    },
    problem: (pattern) =>
      waitUntil(`a problem that says ${pattern}`, () =>
        changes.find((change) => isAbout(change, pattern)),
      ),
  };
}
