import { isDeepStrictEqual } from "node:util";
import type { Redundancy } from "../../../../api/cluster.ts";
import { errorMessage, MeshError } from "../../../../core/model/mesh-error.ts";
import { RepeatedMessages } from "../../../../core/model/repeated-messages.ts";
import { bucketsOf } from "../../../../io/cluster-bus.ts";
import type { LiveServers } from "../../../../io/nats/nats-settings.ts";
import type { ClientCertificates } from "../../../../ports/certificates.ts";
import { repeat } from "../../../../timing/repeat.ts";
import type { Authority, OwnNats, Replica } from "../../identity/core/authority.ts";
import {
  checkNatsMember,
  endedNames,
  natsAddress,
  natsReplicas,
  withNatsMember,
} from "../../identity/core/nats-members.ts";
import { newNatsMemberName } from "../../identity/io/bus/nats-keys.ts";
import type { ClusterCa } from "../../identity/io/cluster-ca.ts";
import { USERS } from "../core/nats-config.ts";
import { COPIES, damagedOf, type Group, redundancyOf } from "../core/redundancy.ts";
import type { Credentials } from "./credentials.ts";
import { advanceMove, jetStreamAt, type Site } from "./move.ts";
import {
  clientOf,
  type NatsMemberOptions,
  NatsMemberServers,
  type Wanted,
} from "./nats-member-servers.ts";
import { copiesOf, groupOf, metaGroup, removeEnded, streamGroup } from "./peer-groups.ts";
import type { StreamContent } from "./stream-copy.ts";

const TICK_MS = 1_000;

/** What NATS said longer ago proves nothing. */
const SURVEY_LIFE_MS = 2_500;

/** A revoked replica keeps its connections this long, so that it hears of its revocation and ends. */
const PIN_LINGER_MS = 2_000;

/** Elections and restarts cause failures that pass. */
const WARN_AFTER_MS = 15_000;

/** A server that has just removed old revisions also has fewer than the others, for a moment. */
const DAMAGED_AFTER_MS = 10_000;

const NO_NATS_MEMBER =
  "it does not run, because this replica's --replica-id or --advertise has changed, or a copy of its disk runs. It starts anew once that copy is gone and a majority of the others runs";

type Job = "servers" | "data" | "record";

export interface OwnNatsOptions extends NatsMemberOptions {
  readonly ca: Pick<ClusterCa, "shared" | "staleStateGate">;
  readonly credentialsFor: (replicaKey: string) => Promise<Credentials>;
  /** The resources of the time before this cluster. */
  readonly founding: () => Promise<StreamContent | undefined>;
  readonly onStop: () => void;
}

/** Keeps this replica's NATS server as the CA's state describes the cluster. */
export class OwnNatsServer {
  /** For this replica's own connections. */
  readonly access: { readonly live: () => LiveServers; readonly certificates: ClientCertificates };
  readonly #options: OwnNatsOptions;
  readonly #running = new Map<Job, Promise<void>>();
  readonly #failures = new Map<Job, { readonly message: string; readonly sinceMs: number }>();
  readonly #said = new RepeatedMessages();
  readonly #pinnedUntilMs = new Map<string, number>();
  readonly #stops: (() => void)[] = [];
  #servers: NatsMemberServers;
  #key: string;
  #sawMove = false;
  /** When this server's copy of the resources began to lack some. */
  #lacksSinceMs: number | undefined;
  #damagedNatsMember: string | undefined;
  #isStopped = false;
  #interrupted: Promise<void> | undefined;
  #survey: { readonly atMs: number; readonly groups: readonly Group[] } | undefined;

  /** @param credentials for the replica's present key */
  constructor(options: OwnNatsOptions, credentials: Credentials) {
    this.#options = options;
    this.#key = options.ca.shared.key;
    this.#servers = new NatsMemberServers(this.#own?.nats?.name ?? "", credentials, options);
    const certificates = clientOf(() => this.#servers.credentials);
    this.access = { live: () => this.#live(), certificates };
  }

  /** Every replica of this cluster has joined, so one that the CA does not list is out. */
  readonly isRevoked = (replicaId: string): boolean =>
    !this.#authority.replicas.some((one) => one.replicaId === replicaId);

  get cluster(): string {
    return this.#nats.cluster;
  }

  readonly redundancy = (aliveIds: readonly string[]): Redundancy => {
    const isFresh = this.#options.clock.nowMs() - (this.#survey?.atMs ?? 0) < SURVEY_LIFE_MS;
    return redundancyOf({
      ...{ natsMembers: natsReplicas(this.#authority), aliveIds, hasMoved: this.#nats.hasMoved },
      groups: isFresh ? this.#survey?.groups : undefined,
      problem: (this.#failures.get("servers") ?? this.#failures.get("data"))?.message ?? "",
    });
  };

  /**
   * @param signal stops a NATS server that is still starting, which can take a minute with a large store
   * @throws MeshError when a port is not free, or the first replica's resources cannot be stored
   */
  async start(signal?: AbortSignal): Promise<void> {
    const { ca, clock } = this.#options;
    const interrupt = (): void => {
      this.#interrupted = this.#servers.stop();
    };
    signal?.throwIfAborted();
    signal?.addEventListener("abort", interrupt);
    try {
      if (this.#isFounding && !this.#servers.has("seeded")) await this.#seed();
      await this.#keepServers().catch((error: Error) => {
        // With any other fault, such as a full disk, the replica can still use the other servers.
        if (error.message.includes("bind: ")) throw error;
      });
    } catch (cause) {
      if (cause instanceof MeshError) throw cause;
      const ports = "it needs the second and third port after that of --listen";
      const hint = errorMessage(cause).includes("bind: ") ? `; ${ports}` : "";
      throw new MeshError("STORAGE_FAILED", `${errorMessage(cause)}${hint}`, { cause });
    } finally {
      signal?.removeEventListener("abort", interrupt);
    }
    this.#stops.push(
      repeat(clock, TICK_MS, () => this.#tick()),
      ca.shared.onChange(() => this.#run("servers", () => this.#keepServers())),
    );
  }

  async stop(): Promise<void> {
    this.#isStopped = true;
    for (const stop of this.#stops) stop();
    await Promise.all([this.#running.get("servers"), this.#interrupted]);
    await this.#servers.stop();
    this.#options.onStop();
  }

  get #authority(): Authority {
    return this.#options.ca.shared.current.authority;
  }

  get #nats(): OwnNats {
    return this.#authority.nats as OwnNats;
  }

  get #own(): Replica | undefined {
    return this.#authority.replicas.find((one) => this.#options.ca.shared.isOwn(one));
  }

  get #hasMoved(): boolean {
    return this.#sawMove || this.#nats.hasMoved;
  }

  get #isFounding(): boolean {
    return !this.#hasMoved && this.#servers.name === this.#nats.founder;
  }

  /** Two servers of one name can lose confirmed writes, and a moved disk looks like a copy. Either needs a new NATS member. */
  #holdsNatsMember(own = this.#own): boolean {
    const { replicaId, advertise } = this.#options;
    const isSame = own?.replicaId === replicaId && own.nats?.address === advertise;
    const isInherited = own?.nats?.name === this.#servers.name && this.#servers.isInherited;
    return (
      this.#isFounding || (isSame && !isInherited && own.nats?.name !== this.#damagedNatsMember)
    );
  }

  get #others(): string[] {
    const others = natsReplicas(this.#authority).filter(
      ({ nats }) => nats.name !== this.#servers.name,
    );
    return others.map(({ nats }) => nats.address);
  }

  #wanted(): Wanted {
    const servers = this.#servers;
    const peers = [...new Set([this.#options.advertise, ...this.#others])];
    const all = { peers, pins: this.#pins() };
    if (servers.name === "" || !this.#holdsNatsMember())
      return { ...all, single: "off", cluster: "off" };
    if (!this.#isFounding) return { ...all, single: "off", cluster: "public" };
    const isMoving = peers.length >= COPIES || servers.has("cluster");
    const single = servers.has("frozen") ? "private" : "public";
    return { ...all, single, cluster: isMoving ? "private" : "off" };
  }

  #pins(): string[] {
    const nowMs = this.#options.clock.nowMs();
    const present = this.#authority.replicas.flatMap(({ nats }) => nats?.pin ?? []);
    for (const pin of [...present, this.#servers.credentials.pin])
      this.#pinnedUntilMs.set(pin, nowMs + PIN_LINGER_MS);
    for (const [pin, untilMs] of this.#pinnedUntilMs)
      if (untilMs < nowMs) this.#pinnedUntilMs.delete(pin);
    return [...this.#pinnedUntilMs.keys()];
  }

  /** Its own server first: the loss of another machine then breaks none of its connections. */
  #live(): LiveServers {
    const servers = this.#servers;
    const own = servers.local(natsAddress(this.#options.listen, "clients"));
    if (!this.#hasMoved) {
      const founder = natsReplicas(this.#authority).find(
        ({ nats }) => nats.name === this.#nats.founder,
      );
      const isOther = founder !== undefined && !this.#isFounding;
      const address = isOther ? natsAddress(founder.nats.address, "clients") : own;
      return { servers: [servers.urlOf(USERS.single, address)], replicas: 1 };
    }
    const others = this.#others.map((address) => natsAddress(address, "clients"));
    const addresses = [own, ...others];
    return { servers: addresses.map((one) => servers.urlOf(USERS.cluster, one)), replicas: COPIES };
  }

  #site(wanted = this.#wanted()): Site {
    const { clock, log } = this.#options;
    return { servers: this.#servers, wanted, cluster: this.cluster, clock, log };
  }

  /** No replica can connect before the copy is whole, since it would create an empty bucket. */
  async #seed(): Promise<void> {
    const servers = this.#servers;
    const content = await this.#options.founding();
    const wanted = { ...this.#wanted(), single: "private", cluster: "off" } as const;
    await servers.clearSingle();
    await servers.run(content ? wanted : { ...wanted, single: "off" });
    if (content) await (await jetStreamAt(this.#site(wanted), "single")).resources.write(content);
    await servers.mark("seeded");
  }

  #tick(): void {
    if (this.#options.ca.shared.whyRevoked !== "") return;
    this.#run("servers", () => this.#keepServers());
    this.#run("data", () => (this.#hasMoved ? this.#tend() : this.#followMove()));
    this.#run("record", () => this.#record());
  }

  async #keepServers(): Promise<void> {
    const { ca, credentialsFor } = this.#options;
    const [name = "", { key }] = [this.#own?.nats?.name, ca.shared];
    if (name !== this.#servers.name || key !== this.#key) {
      const next = new NatsMemberServers(name, await credentialsFor(key), this.#options);
      await this.#servers.stop();
      [this.#servers, this.#key, this.#survey] = [next, key, undefined];
    }
    await this.#servers.run(this.#wanted());
  }

  /** Each replica asks its own server, so none depends on the founder to hear that the move is over. */
  async #followMove(): Promise<void> {
    const site = this.#site();
    const isAlone = this.#others.length + 1 < COPIES && !this.#servers.has("frozen");
    if (site.wanted.cluster === "off") return;
    const { resources } = await jetStreamAt(site, "cluster");
    const isFinished = () =>
      resources.isFinished().catch((error: unknown) => !isAlone && Promise.reject(error));
    if (!(await isFinished())) {
      if (!this.#isFounding || isAlone) return;
      await advanceMove(site);
      if (!(await isFinished())) return this.#run("servers", () => this.#keepServers());
    }
    this.#sawMove = true;
    this.#options.log.info({}, "the cluster's data is at three NATS servers");
    this.#run("servers", () => this.#keepServers());
  }

  /** Takes revoked servers out of JetStream, and notes which have the data. */
  async #tend(): Promise<void> {
    const site = this.#site();
    const { servers, wanted, clock, log } = site;
    if (wanted.cluster === "off") throw new Error(NO_NATS_MEMBER);
    const atMs = clock.nowMs();
    const system = await servers.connect("cluster", USERS.system, wanted);
    const meta = await metaGroup(system);
    const ended = meta.leader === servers.name ? endedNames(this.#authority) : [];
    const removed = await removeEnded(system, meta, ended);
    if (removed !== undefined) log.info({ server: removed }, "a NATS server has left the cluster");
    const { manager } = await jetStreamAt(site, "cluster");
    const buckets = bucketsOf(this.cluster);
    const [resources, leader] = await Promise.all([
      streamGroup(manager, buckets.policies),
      streamGroup(manager, buckets.leader),
    ]);
    const damaged = damagedOf(await copiesOf(system, resources.current, buckets.policies));
    const current = resources.current.filter((name) => name !== damaged);
    this.#noteDamage(damaged === servers.name, atMs);
    if (this.#survey === undefined) await servers.clearEarlierNatsMembers();
    this.#survey = { atMs, groups: [groupOf(meta), { ...resources, current }, leader] };
  }

  /** A new NATS member starts with an empty store, and copies that of the others. */
  #noteDamage(isDamaged: boolean, nowMs: number): void {
    this.#lacksSinceMs = isDamaged ? (this.#lacksSinceMs ?? nowMs) : undefined;
    if (nowMs - (this.#lacksSinceMs ?? nowMs) < DAMAGED_AFTER_MS) return;
    [this.#damagedNatsMember, this.#lacksSinceMs] = [this.#servers.name, undefined];
    this.#options.log.error(
      {},
      "this replica's NATS data is damaged, and is copied from the others",
    );
  }

  /** Tells the others of the move, and of this replica's address and key. */
  async #record(): Promise<void> {
    const { shared, staleStateGate } = this.#options.ca;
    if (staleStateGate.whyOutdated !== undefined) return;
    if (this.#recorded(this.#authority) === this.#authority) return;
    await shared.update((open) => ({ ...open, authority: this.#recorded(open.authority) }));
  }

  #recorded(former: Authority): Authority {
    const { ca, advertise: address, replicaId } = this.#options;
    const nats = former.nats as OwnNats;
    const isNews = this.#sawMove && !nats.hasMoved;
    const next = isNews ? { ...former, nats: { ...nats, hasMoved: true } } : former;
    const own = next.replicas.find((one) => ca.shared.isOwn(one));
    if (own?.replicaId !== replicaId) return next;
    const { pin } = this.#servers.credentials;
    const natsMember = {
      name: (this.#holdsNatsMember(own) && own.nats?.name) || newNatsMemberName(),
      pin,
      address,
    };
    if (isDeepStrictEqual(natsMember, own.nats)) return next;
    checkNatsMember(next, own, natsMember);
    return withNatsMember(next, own.publicKey, natsMember);
  }

  /** One at a time. A failure is retried at the next tick, and logged when it lasts. */
  #run(job: Job, work: () => Promise<void>): void {
    if (this.#running.has(job) || this.#isStopped) return;
    const { clock, log } = this.#options;
    const failed = (error: unknown): void => {
      const [message, nowMs] = [errorMessage(error), clock.nowMs()];
      const { sinceMs = nowMs } = this.#failures.get(job) ?? {};
      this.#failures.set(job, { message, sinceMs });
      if (nowMs - sinceMs >= WARN_AFTER_MS && this.#said.isDue(message, nowMs))
        log.warn({ job }, `this replica's NATS server: ${message}`);
    };
    const done = work().then(() => void this.#failures.delete(job), failed);
    this.#running.set(
      job,
      done.finally(() => this.#running.delete(job)),
    );
  }
}
