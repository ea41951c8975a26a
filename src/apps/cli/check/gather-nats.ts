import type { PortInspector } from "../../../diagnosis/check-probe.ts";
import type { NatsServerFacts } from "../../../diagnosis/facts.ts";
import { runsOwnNats } from "../../../diagnosis/own-nats-rules.ts";
import type { ClusterSummary } from "../../../replication/cluster-status.ts";
import { withoutPort } from "../../../shared/core/host-port.ts";
import { isThisMachine } from "../../../shared/core/loopback.ts";
import { parseJsonOrUndefined } from "../../../shared/core/parse-json.ts";

/** The default port of NATS' monitoring pages. Source: docs.nats.io. */
const MONITORING_PORT = 8222;

/**
 * Reads the NATS servers' monitoring pages.
 * @param asked `host:port` of the pages; when empty, port 8222 of the NATS server that the control plane uses.
 * @returns `undefined` when no server responded.
 */
export async function gatherNats(
  probe: PortInspector,
  asked: readonly string[],
  cluster: ClusterSummary | undefined,
  controlPlane: string,
): Promise<readonly NatsServerFacts[] | undefined> {
  const addresses = asked.length > 0 ? asked : besideTheBus(cluster, controlPlane);
  const answers = await Promise.all(addresses.map((address) => askServer(probe, address)));
  const known = answers.filter((answer) => answer !== undefined);
  return known.length === 0 ? undefined : known;
}

/** Guesses the NATS monitoring address. Empty if the replica runs NATS itself, or NATS is on a remote loopback. */
function besideTheBus(cluster: ClusterSummary | undefined, controlPlane: string): string[] {
  const host = URL.parse(cluster?.bus?.server ?? "")?.hostname ?? "";
  const isElsewhere = isThisMachine(host) && !isThisMachine(withoutPort(controlPlane));
  return host === "" || isElsewhere || runsOwnNats({ cluster })
    ? []
    : [`${host}:${MONITORING_PORT}`];
}

async function askServer(
  probe: PortInspector,
  address: string,
): Promise<NatsServerFacts | undefined> {
  const page = await probe.page(address, "/varz");
  if (page?.status !== 200) return undefined;
  const varz = fields(parseJsonOrUndefined(page.body));
  if (typeof varz?.["server_id"] !== "string") return undefined;
  const jetStream = fields(varz["jetstream"]);
  const config = fields(jetStream?.["config"]);
  const interval = config?.["sync_interval"];
  return {
    address,
    version: String(varz["version"] ?? ""),
    hasJetStream: config !== undefined,
    syncsAlways: config?.["sync_always"] === true,
    // NATS reports the interval in nanoseconds.
    syncIntervalMs: typeof interval === "number" ? interval / 1e6 : undefined,
    storageShare:
      Number(fields(jetStream?.["stats"])?.["storage"]) / Number(config?.["max_storage"]) || 0,
  };
}

type Fields = Readonly<Record<string, unknown>>;

function fields(value: unknown): Fields | undefined {
  return typeof value === "object" && value !== null ? (value as Fields) : undefined;
}
