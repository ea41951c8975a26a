import { setImmediate as turn } from "node:timers/promises";
import { NatsBus } from "../../../src/io/nats/nats-bus.ts";
import { systemClock } from "../../../src/io/system-clock.ts";
import type { Bus } from "../../../src/ports/bus.ts";
import { FakeLog } from "../client/fake-streams.ts";
import { FakeClock } from "../determinism/fake-clock.ts";
import { seededRandom } from "../determinism/seeded-random.ts";
import { waitUntil } from "../harness/wait-until.ts";
import { findNatsServer, NatsServerProcess } from "../nats/nats-server.ts";
import { FakeBusNetwork } from "./fake-bus-network.ts";

/** Generous for a restart on a busy machine; it only ends a wait that would never succeed. */
export const LIMIT_MS = 20_000;

/** Buses on one network, for tests that run with the fake and the real one. */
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
      for (let ms = 0; ms < LIMIT_MS; ms++) {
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

/** Every kind of bus, and whether this machine has what it needs. */
export const BUS_FIXTURES = [
  { name: "a fake network", start: fakeFixture, isHere: true },
  { name: "NATS", start: natsFixture, isHere: findNatsServer() !== undefined },
];
