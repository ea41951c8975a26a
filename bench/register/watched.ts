/** Registration with watchers, to which the server sends every new instance of their services. */
import { median } from "../median.ts";
import { startWeirServer } from "../processes.ts";
import { RemoteClient } from "../watch/remote.ts";
import { RegisterFleet } from "./fleet.ts";
import { SERVICES, serviceName } from "./instances.ts";

const REGISTRATIONS = 24_000;
const ROUNDS = 3;
/** A hundred agents, each with a tenth of the services, as in a real mesh. */
const WATCHERS = { connections: 10, streamsPerConnection: 10 };
const WATCHED = 10;

/** Registrations per second with a hundred watchers, as a share of the rate without; all instances are new. */
export async function measureWatched(): Promise<number> {
  const fleet = new RegisterFleet();
  const server = await startWeirServer();
  let round = 0;
  const run = async (): Promise<number> => {
    const { startedAtMs, endedAtMs, count } = await fleet.run({
      kind: "attach",
      address: server.address,
      first: REGISTRATIONS * round++,
      count: REGISTRATIONS,
      generation: 1,
      batch: 100,
      parallel: 4,
    });
    return count / (endedAtMs - startedAtMs);
  };
  const watchers: RemoteClient[] = [];
  try {
    await run();
    const alone: number[] = [];
    for (let i = 0; i < ROUNDS; i++) alone.push(await run());
    const services = Array.from({ length: WATCHED }, (_, i) =>
      serviceName(i * (SERVICES / WATCHED)),
    );
    const options = { kind: "weir", address: server.address, services, ...WATCHERS } as const;
    watchers.push(await RemoteClient.open(options));
    const watched: number[] = [];
    for (let i = 0; i < ROUNDS; i++) watched.push(await run());
    return median(watched) / median(alone);
  } finally {
    await Promise.all(watchers.map((client) => client.close()));
    await fleet.close();
    await server.stop();
  }
}
