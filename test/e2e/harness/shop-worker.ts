/**
 * Runs a sample shop in one process. Each service has its own mesh connection and instances, and calls other services.
 * Arguments: CONTROL_PLANE SERVICES INSTANCES_EACH, or CONTROL_PLANE SERVICE INSTANCE,... to register the named
 * instances with a short lease.
 */
import { createServer } from "node:http";
import { setTimeout as sleep } from "node:timers/promises";
import { Mesh } from "../../../src/apps/library/main.ts";
import { seededRandom } from "../../support/determinism/seeded-random.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import { calleesOf, SHOP_SERVICES } from "./shop-services.ts";

const [controlPlane = "", what = "", more = ""] = process.argv.slice(2);

/** The minimum and maximum mean interval between calls from one service to another. */
const CALL_EVERY_MS = [40, 1_500] as const;

/** Short enough for a killed instance to expire during the run. */
const SHORT_LEASE = "5s";

/** The instance that reports itself unhealthy. */
const SICK = "reviews-2";

const random = seededRandom(11);

/** Services that fail every twelfth request. */
const FAULTY: ReadonlySet<string> = new Set(["fraud"]);

async function serve(service: string): Promise<number> {
  let count = 0;
  const slownessMs = 2 + 30 * random();
  const server = createServer((_request, response) => {
    const isFailure = FAULTY.has(service) && ++count % 12 === 0;
    setTimeout(() => response.writeHead(isFailure ? 500 : 200).end(service), slownessMs * random());
  });
  return (await serveLocally(server)).port;
}

async function join(service: string, instances: readonly string[], lease?: string): Promise<Mesh> {
  const mesh = await Mesh.connect({ controlPlane: [controlPlane], id: `${instances[0]}` });
  for (const id of instances) {
    const port = await serve(service);
    const registration = await mesh.register({ service, id, port, ...(lease && { lease }) });
    if (id === SICK) registration.setHealthy(false);
  }
  return mesh;
}

/** Calls a service in a loop. Ignores failures, which are meant to appear on the dashboard. */
async function callForever(mesh: Mesh, callee: string): Promise<void> {
  const [least, most] = CALL_EVERY_MS;
  const everyMs = least + (most - least) * random();
  for (;;) {
    await sleep(2 * everyMs * random());
    const answer = await mesh.fetch(`http://${callee}.weir/`).catch(() => undefined);
    await answer?.text().catch(() => undefined);
    if (answer !== undefined) sayOnce("calling");
  }
}

const said = new Set<string>();

function sayOnce(line: string): void {
  if (!said.has(line)) process.stdout.write(`${line}\n`);
  said.add(line);
}

if (Number(what) > 0) {
  const services = SHOP_SERVICES.slice(0, Number(what));
  const callers: (readonly [Mesh, string])[] = [];
  for (const [place, service] of services.entries()) {
    const ids = Array.from({ length: Number(more) }, (_, i) => `${service}-${i + 1}`);
    const mesh = await join(service, ids);
    for (const callee of calleesOf(place, services.length)) callers.push([mesh, callee]);
  }
  for (const [mesh, callee] of callers) void callForever(mesh, callee);
} else await join(what, more.split(","), SHORT_LEASE);
sayOnce("registered");
