/**
 * Instances that do what each request's plan says for their name: `small-fleet-instance.ts NAME...`. They share one
 * process, since a busy machine would really slow down one of several, and the policy would rightly avoid it.
 */
import { once } from "node:events";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";

/** Default: 200 after 20 ms. */
export interface Behaviour {
  readonly status?: number;
  readonly afterMs?: number;
  /** The body ends so long after the head. */
  readonly bodyMs?: number;
  readonly resets?: boolean;
}

/** By instance; `all` for the others. */
export type Plan = Readonly<Record<string, Behaviour>>;

async function listen(name: string): Promise<number> {
  const server = createServer((request, response) => {
    const plan = JSON.parse(String(request.headers["x-plan"])) as Plan;
    const { status = 200, afterMs = 20, bodyMs = 0, resets } = plan[name] ?? plan["all"] ?? {};
    setTimeout(() => {
      if (resets) return void request.socket.resetAndDestroy();
      response.writeHead(status, { "x-instance": name });
      if (bodyMs === 0) return void response.end();
      response.write("begun");
      setTimeout(() => response.end(), bodyMs);
    }, afterMs);
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  return (server.address() as AddressInfo).port;
}

process.send?.(await Promise.all(process.argv.slice(2).map(listen)));
process.on("disconnect", () => process.exit());
