import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { listenOnFreePort } from "../../test/support/harness/free-port.ts";
import { responseTo, type Scenario } from "./scenarios.ts";

/** The header that tells a server which arrival a request belongs to. Health checks lack it, and always pass. */
export const ARRIVAL_HEADER = "x-arrival";

export interface ServedScenario extends Scenario {
  readonly primaryPort: number;
  readonly backupPort: number;
}

/** Starts a primary and a backup for each scenario. They keep no state, so all balancers share them. */
export async function startServers(
  scenarios: readonly Scenario[],
): Promise<{ readonly services: ServedScenario[]; stop(): Promise<unknown> }> {
  const servers: Server[] = [];
  const start = (scenario: Scenario, isBackup: boolean): Promise<number> => {
    const server = createServer({ keepAliveTimeout: 0 }, (request, response) => {
      request.resume();
      const arrival = scenario.arrivals[Number(request.headers[ARRIVAL_HEADER])];
      if (arrival === undefined) return void response.end();
      const { status, afterMs } = responseTo(scenario, arrival, isBackup);
      const timer = setTimeout(() => response.writeHead(status).end("{}"), afterMs);
      response.once("close", () => clearTimeout(timer));
    });
    servers.push(server);
    return listenOnFreePort(server);
  };
  const services: ServedScenario[] = [];
  for (const one of scenarios)
    services.push({
      ...one,
      primaryPort: await start(one, false),
      backupPort: await start(one, true),
    });
  const stop = (server: Server): Promise<unknown> => {
    server.close().closeAllConnections();
    return once(server, "close");
  };
  return { services, stop: () => Promise.all(servers.map(stop)) };
}
