/** An instance that does what each request's plan says for its name: `small-fleet-instance.ts NAME`. */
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

const name = process.argv[2] ?? "";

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
server.listen(0, "127.0.0.1", () => process.send?.((server.address() as AddressInfo).port));
process.on("disconnect", () => process.exit());
