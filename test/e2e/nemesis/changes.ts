import type { Random } from "../../../src/shared/core/random.ts";
import { STAMP_HEADER } from "./callers.ts";
import type { RouteStampRecord } from "./history.ts";
import type { NemesisMesh } from "./mesh.ts";
import { pick, ZONES } from "./schedule.ts";

/** The services whose Routes change. The Route of `orders` is only replaced; that of `mail` is also deleted. */
const CHANGED = ["orders", "mail"] as const;

/** Applies or deletes a Route with the CLI, and records the change. */
export async function changeRoute(mesh: NemesisMesh, random: Random): Promise<void> {
  const { changes } = mesh.recorder.history;
  const service = pick(random, CHANGED);
  const last = changes.findLast((one) => one.service === service);
  const mayDelete = service === CHANGED[1] && last?.failure === undefined && Boolean(last?.stamp);
  const stamp = random() < 0.4 && mayDelete ? 0 : changes.length + 1;
  const rule = { name: "stamp", responseHeaders: { set: { [STAMP_HEADER]: `${stamp}` } } };
  const file = await mesh.file("route", { kind: "Route", name: service, spec: { rules: [rule] } });
  const servers = mesh.addresses(pick(random, ZONES));
  const record = await mesh.recorder.timed(async () => {
    const { exit, stderr } = await mesh.command(
      [stamp === 0 ? "delete" : "apply", "-f", file],
      servers,
    );
    return exit === 0 ? {} : { failure: stderr.trim() };
  });
  changes.push({ service, stamp, ...record });
}

/** Reads the version stamps of the changed Routes from each replica. */
export async function readRouteStamps(mesh: NemesisMesh): Promise<RouteStampRecord[]> {
  const readings = mesh.replicas.map(async (replica) => {
    const { exit, stdout, startMs, endMs } = await mesh.recorder.timed(() =>
      mesh.command(["get", "Route", "-o", "json"], [replica.address("grpc")]),
    );
    return CHANGED.map((service) => ({
      viewer: replica.name,
      service,
      startMs,
      endMs,
      ...(exit === 0 && { stamp: stampIn(stdout, service) }),
    }));
  });
  return (await Promise.all(readings)).flat();
}

interface Listed {
  readonly name: string;
  readonly spec: { readonly rules: { responseHeaders: { set: Record<string, string> } }[] };
}

function stampIn(json: string, service: string): number {
  const route = (JSON.parse(json).resources as Listed[]).find(({ name }) => name === service);
  return Number(route?.spec.rules[0]?.responseHeaders.set[STAMP_HEADER] ?? 0);
}
