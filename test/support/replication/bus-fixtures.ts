import { setImmediate as turn } from "node:timers/promises";
import { NatsBus } from "../../../src/replication/bus/nats-bus.ts";
import type { Bus } from "../../../src/shared/nats/bus.ts";
import { systemClock } from "../../../src/shared/timing/system-clock.ts";
import { FakeLog } from "../client/fake-streams.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { seededRandom } from "../determinism/seeded-random.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { FakeBusNetwork } from "./fake-bus-network.ts";
import { findNatsServer, NatsServerProcess } from "./nats-server.ts";

/** The timeout for bus conditions. It only catches hangs, and allows for a restart on a busy machine. */
export const BUS_TIMEOUT_MS = 20_000;

/** A network of buses, for tests that run against both the fake bus and NATS. */
export interface BusFixture {
  join(name: string): Bus;
  until(what: string, check: () => boolean): Promise<void>;
  outage(): Promise<void>;
  restore(): Promise<void>;
  end(): Promise<void>;
}

async function natsFixture(): Promise<BusFixture> {
  const server = await NatsServerProcess.start({ config: "max_payload: 4096" });
  const buses: Bus[] = [];
  return {
    join(name) {
      const bus = new NatsBus({
        servers: [server.url],
        name,
        inboxPrefix: "weir.contract.inbox",
        clock: systemClock,
        random: Math.random,
        log: new FakeLog(),
      });
      buses.push(bus);
      return bus;
    },
    until: async (what, check) => {
      await waitUntil(what, check);
    },
    outage: () => server.kill(),
    restore: () => server.start(),
    async end() {
      await Promise.all(buses.map((bus) => bus.close()));
      await server.stop();
    },
  };
}

function fakeFixture(): Promise<BusFixture> {
  const clock = new FakeClock();
  const network = new FakeBusNetwork({ clock, random: seededRandom(7), maxPayloadBytes: 4096 });
  return Promise.resolve({
    join: (name: string) => network.join(name),
    async until(what: string, check: () => boolean) {
      for (let ms = 0; ms < BUS_TIMEOUT_MS; ms++) {
        await turn();
        if (check()) return;
        clock.advance(1);
      }
      throw new Error(`never: ${what}`);
    },
    outage: () => Promise.resolve(network.outage()),
    restore: () => Promise.resolve(network.restore()),
    end: () => Promise.resolve(),
  });
}

/** One fixture per bus implementation. `isHere` tells whether it can run on this machine. */
export const BUS_FIXTURES = [
  { name: "a fake network", start: fakeFixture, isHere: true },
  { name: "NATS", start: natsFixture, isHere: findNatsServer() !== undefined },
];
