/** Ten HTTP servers with a few slots each, two of them slow. Sends their ports when they listen. */
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { enableHttpLoadReports } from "../../src/apps/library/io/http/report-load.ts";
import { systemClock } from "../../src/shared/timing/system-clock.ts";
import { DEMAND } from "./real-protocol.ts";

/** How many times longer a request takes at each server. */
const SLOWNESS = [3, 2, 1, 1, 1, 1, 1, 1, 1, 1];

/** Requests that a server works on at a time; others wait in line. */
const SLOTS = 4;

async function listen(slowness: number): Promise<number> {
  const waiting: (() => void)[] = [];
  let busy = 0;
  const next = (): void => {
    while (busy < SLOTS && waiting.length > 0) {
      busy += 1;
      waiting.shift()?.();
    }
  };
  const server = createServer((request, response) => {
    waiting.push(() => {
      const finish = (): void => {
        busy -= 1;
        response.end("done");
        next();
      };
      setTimeout(finish, Number(request.headers[DEMAND]) * slowness);
    });
    next();
  });
  enableHttpLoadReports(server, systemClock);
  await new Promise<void>((resolve) => server.listen(0, "127.0.0.1", resolve));
  return (server.address() as AddressInfo).port;
}

process.send?.(await Promise.all(SLOWNESS.map(listen)));
