import { connect, createServer } from "node:net";
import { credentials } from "@grpc/grpc-js";
import { Mesh } from "../../../src/apps/library/main.ts";
import { AggregatedDiscoveryServiceClient } from "../../../src/gen/envoy/service/discovery/v3/ads.ts";
import type { Log } from "../../../src/shared/log/log.ts";
import { serveLocally } from "../../support/harness/local-server.ts";
import type { Stage } from "../harness/stage.ts";

/** Tracks the replica of each client of one kind, and counts reconnections. */
export class ClientPlacements {
  moves = 0;
  readonly #replicaOf = new Map<string, string>();

  get size(): number {
    return this.#replicaOf.size;
  }

  connected(client: string, replica: string): void {
    if (this.#replicaOf.has(client)) this.moves++;
    this.#replicaOf.set(client, replica);
  }

  counts(replicas: readonly string[]): number[] {
    const all = [...this.#replicaOf.values()];
    return replicas.map((replica) => all.filter((one) => one === replica).length);
  }

  /** Returns the smallest client count of any replica, divided by the average count. */
  shareMin(replicas: readonly string[]): number {
    return (Math.min(...this.counts(replicas)) * replicas.length) / this.size;
  }
}

/** Starts a library client, and records the replicas to which its Watch stream and Attach session connect. */
export async function startLibraryClient(
  stage: Stage,
  id: string,
  controlPlane: readonly string[],
  seen: Readonly<Record<string, ClientPlacements>>,
): Promise<Mesh> {
  const info = ({ purpose = "", replica }: { purpose?: string; replica?: string }): void => {
    if (replica !== undefined) seen[purpose]?.connected(id, replica);
  };
  const log: Log = { debug() {}, info, warn() {}, error() {} };
  const mesh = await Mesh.connect({ id, controlPlane: [...controlPlane], subscribe: ["app"], log });
  stage.onClose(() => mesh.close(0));
  return mesh;
}

/** Starts an xDS client that, like Envoy, tries the replicas in turn and keeps a connection as long as it can. */
export async function startXdsClient(
  stage: Stage,
  index: number,
  replicas: readonly { readonly id: string; readonly address: string }[],
  seen: ClientPlacements,
): Promise<void> {
  const id = `xds-${index}`;
  let turn = index;
  const balancer = createServer((client) => {
    const replica = replicas[turn++ % replicas.length];
    const server = connect(Number(replica?.address.split(":")[1]), "127.0.0.1");
    server.once("data", () => seen.connected(id, replica?.id ?? ""));
    client.on("error", () => server.destroy()).pipe(server);
    server.on("error", () => client.destroy()).pipe(client);
  });
  const { address: target } = await serveLocally(balancer);
  const options = { "grpc.initial_reconnect_backoff_ms": 200 };
  const client = new AggregatedDiscoveryServiceClient(
    target,
    credentials.createInsecure(),
    options,
  );
  let isStopped = false;
  const open = (): void => {
    if (isStopped) return;
    const stream = client.streamAggregatedResources();
    stream.on("error", () => undefined).on("status", () => setTimeout(open, 300));
    const typeUrl = "type.googleapis.com/envoy.config.endpoint.v3.ClusterLoadAssignment";
    const first = { node: undefined, versionInfo: "", responseNonce: "", errorDetail: undefined };
    stream.resume().write({ ...first, typeUrl, resourceNames: ["default/app"] });
  };
  open();
  stage.onClose(() => {
    isStopped = true;
    client.close();
    balancer.close();
    return undefined;
  });
}
