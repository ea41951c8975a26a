/** The CPU time of all server processes for single operations, in Weir and in etcd. */
import { setTimeout as delay } from "node:timers/promises";
import { promisify } from "node:util";
import { credentials } from "@grpc/grpc-js";
import { Etcd3 } from "etcd3";
import { RegistryServiceClient } from "../../src/gen/weir/v1/registry.ts";
import { Instance } from "../../src/gen/weir/v1/types.ts";
import { cpuSince } from "../processes.ts";
import { hasEtcd, startEtcd } from "../propagate/etcd.ts";
import type { BenchResult } from "../result.ts";
import { GossipCluster } from "./cluster.ts";
import { fleetInstance } from "./fleet.ts";

const CONCURRENCY = 30;
const CHANGES = { perSecond: 20, count: 400 };
const OPERATIONS = ["registration", "renewal", "change"] as const;

type Costs = Record<(typeof OPERATIONS)[number], number>;

/** Each operation concerns instance `n`, which has a lease of its own and always uses the same member. */
type Subject = Record<keyof Costs, (n: number) => Promise<unknown>> & {
  readonly processes: readonly { readonly pid: number }[];
};

export async function compareCpu(
  main: string,
  isQuick: boolean,
  say: (line: string) => void,
): Promise<BenchResult> {
  const size = isQuick ? 2_000 : 20_000;
  say(`CPU time of Weir with ${size} instances`);
  const weir = await measureWeir(main, size);
  say("CPU time of etcd");
  const etcd = hasEtcd() ? await measureEtcd(size) : undefined;
  const named = (prefix: string, costs: Costs | undefined) =>
    Object.fromEntries(
      OPERATIONS.map((name) => [`${prefix}_us_${name}`, costs ? Math.round(costs[name]) : null]),
    );
  const worst = etcd ? Math.max(...OPERATIONS.map((name) => weir[name] / etcd[name])) : null;
  return {
    figures: { ...named("cpu", weir), cpu_over_etcd: worst },
    peers: named("etcd_cpu", etcd),
  };
}

async function measure(subject: Subject, size: number): Promise<Costs> {
  const microsOf = async (count: number, work: () => Promise<unknown>): Promise<number> => {
    const usedMs = cpuSince(subject.processes);
    await work();
    // Writes in the background belong to the work.
    await delay(2_000);
    return (1_000 * usedMs()) / count;
  };
  const forAll = (operation: (n: number) => Promise<unknown>): Promise<number> =>
    microsOf(size, () =>
      Promise.all(
        Array.from({ length: CONCURRENCY }, async (_, first) => {
          for (let n = first; n < size; n += CONCURRENCY) await operation(n);
        }),
      ),
    );
  return {
    registration: await forAll(subject.registration),
    renewal: await forAll(subject.renewal),
    change: await microsOf(CHANGES.count, async () => {
      for (let n = 0; n < CHANGES.count; n++)
        await Promise.all([subject.change(n), delay(1_000 / CHANGES.perSecond)]);
    }),
  };
}

async function measureWeir(main: string, size: number): Promise<Costs> {
  const cluster = await GossipCluster.start(main, false);
  const clients = cluster.addresses.map(
    (address) => new RegistryServiceClient(address, credentials.createInsecure()),
  );
  const clientOf = (n: number): RegistryServiceClient => clients[n % 3] as RegistryServiceClient;
  const register = (n: number, weight: number): Promise<unknown> =>
    promisify(clientOf(n).register).call(clientOf(n), {
      instance: { ...fleetInstance(n), weight },
      serviceDefaults: undefined,
      leaseToken: Buffer.alloc(0),
    });
  const renewal = (n: number): Promise<unknown> => {
    const { namespace, service, id: instanceId, registrationId } = fleetInstance(n);
    const leases = [{ namespace, service, instanceId, registrationId }];
    return promisify(clientOf(n).renew).call(clientOf(n), { leases });
  };
  try {
    const { processes } = cluster;
    return await measure(
      { processes, registration: (n) => register(n, 100), renewal, change: (n) => register(n, 50) },
      size,
    );
  } finally {
    for (const client of clients) client.close();
    await cluster.stop();
  }
}

async function measureEtcd(size: number): Promise<Costs> {
  const etcd = await startEtcd([]);
  const clients = etcd.addresses.map((address) => new Etcd3({ hosts: `http://${address}` }));
  const clientOf = (n: number): Etcd3 => clients[n % 3] as Etcd3;
  const leases: string[] = [];
  const put = (n: number, weight: number): Promise<unknown> => {
    const instance = { ...fleetInstance(n), weight };
    const value = Buffer.from(Instance.encode(instance).finish());
    return clientOf(n)
      .put(`${instance.service}/${instance.id}`)
      .value(value)
      .lease(leases[n] ?? "")
      .exec();
  };
  const registration = async (n: number): Promise<unknown> => {
    leases[n] = (await clientOf(n).leaseClient.leaseGrant({ TTL: 300 })).ID;
    return put(n, 100);
  };
  // One stream for each renewal, as `etcdctl lease keep-alive --once` opens it, corresponds to one unary call.
  const renewal = async (n: number): Promise<void> => {
    const stream = await clientOf(n).leaseClient.leaseKeepAlive();
    await new Promise((resolve, reject) => {
      stream
        .on("data", resolve)
        .on("error", reject)
        .write({ ID: leases[n] ?? "" });
    });
    stream.end();
  };
  try {
    const { members: processes } = etcd;
    return await measure({ processes, registration, renewal, change: (n) => put(n, 50) }, size);
  } finally {
    for (const client of clients) client.close();
    await etcd.stop();
  }
}
