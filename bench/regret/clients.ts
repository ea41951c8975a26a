import { Agent, request } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { type Arrival, PATIENCE_MS, type Scenario } from "./scenarios.ts";
import { ARRIVAL_HEADER } from "./servers.ts";

/** Sends a scenario's requests at their times, without retries. @returns the number that did not get the expected status */
export async function countLost({ name, arrivals }: Scenario, port: number): Promise<number> {
  const agent = new Agent({ keepAlive: true });
  const send = ({ operation, path, client }: Arrival, index: number): Promise<boolean> =>
    new Promise((resolve) => {
      const { method, status, uses } = operation;
      const headers = { host: `${name}.weir`, cookie: `user=${client}`, [ARRIVAL_HEADER]: index };
      const signal = AbortSignal.timeout(PATIENCE_MS);
      request({ agent, host: "127.0.0.1", port, method, path, headers, signal }, (response) =>
        resolve(response.resume().statusCode === status),
      )
        .on("error", () => resolve(false))
        .end(uses === "write" ? "{}" : undefined);
    });
  const startedAtMs = performance.now();
  const results: Promise<boolean>[] = [];
  for (const [index, arrival] of arrivals.entries()) {
    await sleep(Math.max(0, startedAtMs + arrival.atMs - performance.now()));
    results.push(send(arrival, index));
  }
  const lost = (await Promise.all(results)).filter((isServed) => !isServed).length;
  agent.destroy();
  return lost;
}
