import { createServer } from "node:http";
import { serveLocally } from "../../support/harness/local-server.ts";

/** How an instance responds to a request. Default: 200 after 20 ms. */
export interface PlannedResponse {
  readonly status?: number;
  readonly afterMs?: number;
  /** The delay between the response headers and the end of the body. */
  readonly bodyMs?: number;
  readonly resets?: boolean;
}

/** The behaviour by instance name. The key `all` applies to instances that are not listed. */
export type ResponsePlan = Readonly<Record<string, PlannedResponse>>;

async function listen(name: string): Promise<number> {
  const server = createServer((request, response) => {
    const plan = JSON.parse(String(request.headers["x-plan"])) as ResponsePlan;
    const { status = 200, afterMs = 20, bodyMs = 0, resets } = plan[name] ?? plan["all"] ?? {};
    setTimeout(() => {
      if (resets) return void request.socket.resetAndDestroy();
      response.writeHead(status, { "x-instance": name });
      if (bodyMs === 0) return void response.end();
      response.write("begun");
      setTimeout(() => response.end(), bodyMs);
    }, afterMs);
  });
  return (await serveLocally(server)).port;
}

process.send?.(await Promise.all(process.argv.slice(2).map(listen)));
process.on("disconnect", () => process.exit());
