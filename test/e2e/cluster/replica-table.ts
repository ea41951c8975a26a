import { type CallOptions, Metadata, status as Status } from "@grpc/grpc-js";
import type {
  InstanceView,
  ListInstancesResponse,
  ListServicesResponse,
} from "../../../src/gen/weir/v1/registry.ts";
import { endpointStateFromWire } from "../../../src/shared/wire/endpoint.ts";
import type { Replica } from "../harness/cluster.ts";
import { promisifyUnaryCall } from "../harness/control-plane.ts";

/** The server's maximum page size. */
const PAGE_SIZE = 1_000;

/** The number of concurrent calls to one replica, kept low so that reading does not add load. */
const AT_ONCE = 32;

const CALL_TIMEOUT_MS = 5_000;

/** One replica's view of one instance, with the fields on which all replicas must agree. */
export interface InstanceRow {
  readonly registrationId: string;
  readonly state: string;
  readonly draining: boolean;
  readonly operatorRevision: bigint;
  readonly weight: number;
  readonly address: string;
}

/** A replica's instances by `SERVICE/ID`. */
export type ReplicaTable = ReadonlyMap<string, InstanceRow>;

/** Reads everything that a replica holds, over its public API. */
export async function readReplicaTable({
  registry,
}: Pick<Replica, "registry">): Promise<ReplicaTable> {
  const services: string[] = [];
  for (let pageToken = ""; ;) {
    const request = { namespace: "default", pageSize: PAGE_SIZE, pageToken };
    const page = await promisifyUnaryCall<ListServicesResponse>((callback) =>
      registry.listServices(request, new Metadata(), deadlineOptions(), callback),
    );
    services.push(...page.services.map(({ name }) => name));
    if (page.nextPageToken === "") break;
    pageToken = page.nextPageToken;
  }
  const table = new Map<string, InstanceRow>();
  const left = services.values();
  await Promise.all(
    Array.from({ length: AT_ONCE }, async () => {
      for (const service of left) await readService(registry, service, table);
    }),
  );
  return table;
}

async function readService(
  registry: Replica["registry"],
  service: string,
  table: Map<string, InstanceRow>,
): Promise<void> {
  for (let pageToken = ""; ;) {
    const request = { service, namespace: "default", metadata: new Map(), pageSize: PAGE_SIZE };
    const page = await promisifyUnaryCall<ListInstancesResponse>((callback) =>
      registry.listInstances(
        { ...request, pageToken },
        new Metadata(),
        deadlineOptions(),
        callback,
      ),
    ).catch((error: { code?: number }) => {
      // The service's last instance was removed after the services were listed.
      if (error.code === Status.NOT_FOUND) return { instances: [], nextPageToken: "" };
      throw error;
    });
    for (const view of page.instances) {
      table.set(`${service}/${view.instance?.id}`, rowOf(view));
    }
    if (page.nextPageToken === "") return;
    pageToken = page.nextPageToken;
  }
}

function rowOf(view: InstanceView): InstanceRow {
  const { instance, state, draining, operatorRevision, effectiveWeight } = view;
  const target = instance?.address?.target;
  return {
    registrationId: instance?.registrationId ?? "",
    state: endpointStateFromWire(state),
    draining,
    operatorRevision,
    weight: effectiveWeight,
    address: `${target?.value}:${instance?.ports.map(({ port }) => port)}`,
  };
}

/**
 * Describes the differences between the tables, one line per instance. Empty if the tables agree.
 * @param isIgnored selects instances to skip because they are changing
 */
export function tableDifferences(
  tables: ReadonlyMap<string, ReplicaTable>,
  isIgnored: (key: string) => boolean = () => false,
): string[] {
  const keys = new Set<string>();
  for (const table of tables.values()) for (const key of table.keys()) keys.add(key);
  const lines: string[] = [];
  for (const key of keys) {
    if (isIgnored(key)) continue;
    const rows = Array.from(tables, ([name, table]) => [name, describe(table.get(key))] as const);
    if (new Set(rows.map(([, row]) => row)).size === 1) continue;
    lines.push(`${key}: ${rows.map(([name, row]) => `${name} ${row}`).join("; ")}`);
  }
  return lines;
}

function describe(row: InstanceRow | undefined): string {
  if (row === undefined) return "nothing";
  const { registrationId, state, draining, operatorRevision, weight, address } = row;
  return `${registrationId} ${state}${draining ? " draining" : ""} r${operatorRevision} w${weight} at ${address}`;
}

function deadlineOptions(): CallOptions {
  return { deadline: Date.now() + CALL_TIMEOUT_MS };
}
