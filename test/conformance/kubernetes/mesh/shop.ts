/**
 * The programs of `npm run e2e -- kubernetes`: `orders PORT`, `web PORT` or `job`. They use only the mesh's host names,
 * and never retry. They report startup and shutdown calls over UDP, because logs vanish with the pod.
 */
import { createSocket } from "node:dgram";
import { createServer } from "node:http";
import { hostname } from "node:os";
import { setTimeout as delay } from "node:timers/promises";

/** The results of the calls that `web` has made. */
export interface CallReport {
  requests: number;
  failures: string[];
  /** The number of responses from each instance. */
  instances: Record<string, number>;
}

const WARM_UP_MS = 1_500;
const SLOW_MS = 1_000;
const CALL_EVERY_MS = 20;

const [role, port] = process.argv.slice(2);

/** @returns the instance that responded */
async function call(path: string, method = "GET"): Promise<string> {
  const body = method === "POST" ? "one order" : null;
  const signal = AbortSignal.timeout(20_000);
  const response = await fetch(`http://orders.shop.weir${path}`, { method, body, signal });
  const text = await response.text();
  if (response.status !== 200) throw new Error(`${response.status} ${text}`);
  return text;
}

async function edgeCall(name: string): Promise<void> {
  const outcome = await call("/").then(() => "ok", String);
  const socket = createSocket("udp4");
  await new Promise((sent) => socket.send(`edge ${name} ${outcome}`, 18_099, "10.244.0.1", sent));
  socket.close();
}

/** A server that fails requests until it has warmed up, and drops in-flight requests on SIGTERM. */
async function orders(): Promise<void> {
  const isPod = process.env["KUBERNETES_SERVICE_HOST"] !== undefined;
  let isServing = false;
  const server = createServer(async (request, response) => {
    if (request.url === "/slow") await delay(SLOW_MS);
    const isKnown = request.url === "/healthz" || request.headers["x-weir-caller"] !== undefined;
    response.statusCode = isServing && isKnown ? 200 : 500;
    if (response.statusCode === 200) response.end(isPod ? hostname() : "machine");
    else response.end(isKnown ? "not warm yet" : "no mutual TLS");
  });
  const end = async (): Promise<void> => {
    server.close();
    server.closeAllConnections();
    await delay(500);
    if (isPod) await edgeCall("last");
    process.exit(0);
  };
  process.once("SIGTERM", () => void end());
  server.listen(Number(port));
  if (isPod) await edgeCall("first");
  await delay(WARM_UP_MS);
  isServing = true;
}

function web(): void {
  const report: CallReport = { requests: 0, failures: [], instances: {} };
  const running = new Set<Promise<unknown>>();
  const timer = setInterval(() => {
    const n = ++report.requests;
    const one = call(n % 10 === 0 ? "/slow" : "/", n % 2 === 0 ? "POST" : "GET").then(
      (instance) =>
        Object.assign(report.instances, { [instance]: (report.instances[instance] ?? 0) + 1 }),
      (error: Error) =>
        report.failures.push(`${new Date().toISOString()} ${error} ${error.cause ?? ""}`),
    );
    running.add(one);
    void one.then(() => running.delete(one));
  }, CALL_EVERY_MS);
  createServer(async (_request, response) => {
    clearInterval(timer);
    await Promise.all(running);
    response.end(JSON.stringify(report));
  }).listen(Number(port));
}

if (role === "orders") await orders();
else if (role === "web") web();
else await edgeCall("job");
