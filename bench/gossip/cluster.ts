/** Three replicas with state directories, each of which reaches NATS through a link that can be delayed or cut. */
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { serverArguments } from "../../test/e2e/harness/server.ts";
import { freePort } from "../../test/support/harness/free-port.ts";
import { waitUntil } from "../../test/support/harness/wait-until.ts";
import { NatsServerProcess } from "../../test/support/replication/nats-server.ts";
import { pathOf, type Server, startProgram } from "../processes.ts";
import { NatsLink } from "./nats-link.ts";

/** Short enough that the cluster forgets removals during the benchmark, and longer than twice its outages. */
export const RETENTION_MS = 30_000;

export class GossipCluster {
  readonly addresses: string[] = [];
  readonly replicas: Server[] = [];
  readonly link: NatsLink;
  /** The most CPU time that one turn of an event loop has taken. */
  longestTurnMs = 0;
  readonly #admins: string[] = [];
  readonly #folder = mkdtempSync(join(tmpdir(), "weir-bench-gossip-"));
  readonly #nats: NatsServerProcess;
  readonly #monitor: string;
  readonly #main: string;

  private constructor(nats: NatsServerProcess, monitor: string, link: NatsLink, main: string) {
    this.#nats = nats;
    this.#monitor = monitor;
    this.link = link;
    this.#main = main;
  }

  /** @param isLinked whether the replicas use the link. Without it, they connect to NATS directly. */
  static async start(main: string, isLinked: boolean): Promise<GossipCluster> {
    const monitor = `127.0.0.1:${await freePort()}`;
    const nats = await NatsServerProcess.start({
      hasJetStream: true,
      config: `http: "${monitor}"`,
    });
    const cluster = new GossipCluster(
      nats,
      monitor,
      await NatsLink.start(nats.url, isLinked),
      main,
    );
    for (const index of [0, 1, 2]) {
      cluster.addresses.push(`127.0.0.1:${await freePort()}`);
      cluster.#admins.push(`127.0.0.1:${await freePort()}`);
      await cluster.#start(index);
    }
    await cluster.agree(0);
    return cluster;
  }

  /** The replicas and the NATS server. */
  get processes(): { readonly pid: number }[] {
    return [...this.replicas, { pid: this.#nats.pid }];
  }

  /** The bytes that have been published to NATS. */
  async busBytes(): Promise<number> {
    const response = await fetch(`http://${this.#monitor}/varz`);
    return ((await response.json()) as { in_bytes: number }).in_bytes;
  }

  /** The bytes that the replicas have caused to be written to the disk, in whole pages. */
  diskBytes(): number {
    const bytesOf = ({ pid }: Server): number =>
      Number(/^write_bytes: (\d+)/m.exec(readFileSync(`/proc/${pid}/io`, "utf8"))?.[1]);
    return this.replicas.reduce((sum, replica) => sum + bytesOf(replica), 0);
  }

  /** Waits until each replica holds this many instances, and has all changes of both peers. */
  async agree(count: number): Promise<void> {
    const holds = async (admin: string): Promise<boolean> => {
      const [status, { members }] = (await Promise.all(
        ["status", "members"].map(async (page) => (await fetch(`http://${admin}/${page}`)).json()),
      )) as [{ instanceCount: number }, { members: { lag: number; state: string }[] }];
      const current = members.filter(({ lag, state }) => state === "alive" && lag === 0);
      return status.instanceCount === count && current.length === 3;
    };
    await waitUntil(
      `each replica holds ${count} instances`,
      async () => (await Promise.all(this.#admins.map(holds))).every(Boolean),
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
    await this.replicas[index]?.stop();
    rmSync(join(this.#folder, `r${index}`), { recursive: true });
    await this.#start(index);
  }

  async stop(): Promise<void> {
    await Promise.all(this.replicas.map((replica) => replica.stop()));
    this.link.close();
    await this.#nats.stop();
    rmSync(this.#folder, { recursive: true, force: true });
  }

  async #start(index: number): Promise<void> {
    const [address = "", adminAddress = ""] = [this.addresses[index], this.#admins[index]];
    const args = serverArguments({
      address,
      adminAddress,
      advertise: address,
      replicaId: `r${index}`,
      stateDir: join(this.#folder, `r${index}`),
      nats: this.link.url,
      settleAfter: "3s",
      flags: ["--retention", `${RETENTION_MS}ms`],
    });
    const command = [process.execPath, "--import", pathOf("lag-on-signal.ts"), this.#main, ...args];
    const isUp = async (): Promise<boolean> => (await fetch(`http://${adminAddress}/healthz`)).ok;
    const replica = await startProgram(`replica r${index}`, command, address, isUp);
    this.replicas[index] = replica;
    // Loading the program is not a turn that clients wait for.
    await longestTurnOf(replica);
    await waitUntil(
      "the replica is ready",
      async () => (await fetch(`http://${adminAddress}/readyz`)).ok,
      { timeoutMs: 240_000 },
    );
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
