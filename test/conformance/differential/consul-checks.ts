import { createServer, type IncomingMessage } from "node:http";
import { freePort } from "../../support/harness/free-port.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { waitUntil } from "../../support/harness/wait-until.ts";
import type { ConsulComparer, ConsulTestClient } from "./consul-side.ts";

const STATUSES = [200, 204, 299, 304, 400, 404, 429, 500, 503];

function statusFor({ url = "", method, headers }: IncomingMessage): number {
  const [, kind, rest = ""] = url.split("/");
  const holds: Record<string, boolean> = {
    host: headers.host === "shop.example",
    login: headers.authorization === `Basic ${btoa("user:p@ss")}`,
    header: headers["x-token"] === "secret",
    post: method === "POST",
  };
  if (kind === "to" || kind === "loop") return 302;
  if (kind === "status") return Number(rest);
  return holds[kind ?? ""] ? 200 : 500;
}

/** Compares the health checks that the registries run, against one test server with a path per case. */
export async function healthCheckProbes({ write, read, prepare }: ConsulComparer): Promise<void> {
  const server = createServer((request, response) => {
    const location = request.url === "/loop" ? "/loop" : (request.url ?? "").replace("/to", "");
    response.writeHead(statusFor(request), { location }).end();
  });
  const { address: at } = await serveLocally(server);
  const closed = `127.0.0.1:${await freePort()}`;
  const checks: Record<string, object> = {
    ...Object.fromEntries(
      STATUSES.map((status) => [`status-${status}`, { HTTP: `http://${at}/status/${status}` }]),
    ),
    "redirect-to-200": { HTTP: `http://${at}/to/status/200` },
    "redirect-to-500": { HTTP: `http://${at}/to/status/500` },
    "redirect-loop": { HTTP: `http://${at}/loop` },
    host: { HTTP: `http://${at}/host`, Header: { Host: ["shop.example"] } },
    login: { HTTP: `http://user:p%40ss@${at}/login` },
    header: { HTTP: `http://${at}/header`, Header: { "X-Token": ["secret"] } },
    post: { HTTP: `http://${at}/post`, Method: "POST" },
    refused: { HTTP: `http://${closed}/` },
    tcp: { TCP: at },
    "tcp-refused": { TCP: closed },
  };
  for (const [Name, check] of Object.entries(checks))
    await prepare((side) => side.register({ Name, Check: { ...check, Interval: "1s" } }));
  for (const name of Object.keys(checks))
    await write(`check/${name}`, (side) => firstResult(side, name));
  await prepare((side) =>
    side.register({ Name: "expires", Check: { TTL: "1s", Status: "passing" } }),
  );
  await write("check/expires", (side) => firstResult(side, "expires"));
  await read("check/output", (side) => side.get("health/checks/tcp"));
  await read("check/all", (side) => side.get("health/state/any", "Output"));
  server.close().closeAllConnections();
}

function firstResult(side: ConsulTestClient, name: string): Promise<unknown> {
  return waitUntil(`the check of ${name} has run`, async () => {
    const { body } = await side.get("agent/checks");
    const { Output, Status, Type } =
      (body as Record<string, Record<string, string>>)[`service:${name}`] ?? {};
    return Output !== undefined && { Status, Type };
  });
}
