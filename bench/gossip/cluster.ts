/** Three replicas with state directories, each of which reaches NATS through a link that can be delayed or cut. */
import { readFileSync } from "node:fs";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { type Cluster, startCluster } from "../cluster.ts";
import type { Replica, Server } from "../processes.ts";
import { NatsLink } from "./nats-link.ts";

/** Short enough that the cluster forgets removals during the benchmark, and longer than twice its outages. */
export const RETENTION_MS = 30_000;

export class GossipCluster {
  readonly link: NatsLink;
  readonly cluster: Cluster;
  /** The most CPU time that one turn of an event loop has taken. */
  longestTurnMs = 0;

  private constructor(cluster: Cluster, link: NatsLink) {
    this.cluster = cluster;
    this.link = link;
  }

  /** @param isObserved whether the replicas use the link, and sample their turns. Both take CPU time. */
  static async start(main: string, isObserved: boolean): Promise<GossipCluster> {
    const link = Promise.withResolvers<NatsLink>();
    const started = await startCluster({
      main,
      hasState: true,
      settleAfter: "3s",
      flags: ["--retention", `${RETENTION_MS}ms`],
      async reach(natsUrl) {
        link.resolve(NatsLink.start(natsUrl, isObserved));
        return (await link.promise).url;
      },
      // Loading the program is not a turn that clients wait for.
      ...(isObserved && { preload: "lag-on-signal.ts", onLoaded: longestTurnOf }),
    });
    const cluster = new GossipCluster(started, await link.promise);
    await cluster.agree(0);
    return cluster;
  }

  get replicas(): Cluster["replicas"] {
    return this.cluster.replicas;
  }

  get addresses(): string[] {
    return this.replicas.map(({ address }) => address);
  }

  /** The replicas and the NATS server. */
  get processes(): { readonly pid: number }[] {
    return [...this.replicas, this.cluster.nats];
  }

  /** The bytes that have been published to NATS. */
  async busBytes(): Promise<number> {
    return (await this.cluster.nats.monitor<{ in_bytes: number }>("/varz")).in_bytes;
  }

  /** The bytes that the replicas have caused to be written to the disk, in whole pages. */
  diskBytes(): number {
    const bytesOf = ({ pid }: Server): number =>
      Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
    return this.replicas.reduce((sum, replica) => sum + bytesOf(replica), 0);
  }

  /** Waits until each replica holds this many instances, and has all changes of both peers. */
  async agree(count: number): Promise<void> {
    const holds = async ({ admin }: Replica): Promise<boolean> => {
      const [status, { members }] = (await Promise.all(
        ["status", "members"].map(async (page) => (await fetch(`http://${admin}/${page}`)).json()),
      )) as [{ instanceCount: number }, { members: { lag: number; state: string }[] }];
      const current = members.filter(({ lag, state }) => state === "alive" && lag === 0);
      return status.instanceCount === count && current.length === 3;
    };
    await waitUntil(
      `each replica holds ${count} instances`,
      async () => (await Promise.all(this.replicas.map(holds))).every(Boolean),
      { timeoutMs: 240_000, intervalMs: 250 },
    );
  }

  async readTurns(): Promise<void> {
    for (const replica of this.replicas)
      this.longestTurnMs = Math.max(this.longestTurnMs, await longestTurnOf(replica));
  }

  /** Kills a replica, and starts it again with an empty state directory. */
  async wipe(index: number): Promise<void> {
    await this.readTurns();
    await this.cluster.wipe(index);
  }

  async stop(): Promise<void> {
    await this.cluster.stop();
    this.link.close();
  }
}

/** Returns the most CPU time that one turn has taken since the former call. */
async function longestTurnOf(replica: Server): Promise<number> {
  const last = (): RegExpExecArray | undefined =>
    [...replica.output().matchAll(/^lag \S+ \S+ (\S+)\n/gm)].at(-1);
  const before = last();
  process.kill(replica.pid, "SIGUSR2");
  const line = await waitUntil("the replica reports its turns", () => {
    const now = last();
    return (now?.index !== before?.index || now?.[0] !== before?.[0]) && now;
  });
  return Number(line[1]);
}
