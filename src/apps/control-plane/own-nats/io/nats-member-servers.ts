import { existsSync, readdirSync, readFileSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { NatsConnection } from "nats";
import {
  hostOf,
  isWildcard,
  joinHostPort,
  splitHostPort,
} from "../../../../shared/core/host-port.ts";
import { errorMessage } from "../../../../shared/core/mesh-error.ts";
import { replaceFile } from "../../../../shared/files/atomic-file.ts";
import { makeFolder } from "../../../../shared/files/make-folder.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { dialNats } from "../../../../shared/nats/nats-dial.ts";
import { parseNatsServers } from "../../../../shared/nats/nats-settings.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type { ClientCertificates } from "../../../../shared/tls/certificates.ts";
import { natsAddress } from "../../identity/core/nats-members.ts";
import { NATS_USERS, type NatsServerPlan, natsConfigOf, TLS_FILES } from "../core/nats-config.ts";
import type { ServerExposure } from "../core/phases.ts";
import {
  healthAfterCheck,
  healthAfterRestart,
  INITIAL_HEALTH,
  type NatsServerHealth,
  needsRestart,
} from "../core/server-health.ts";
import type { NatsCredentials } from "./credentials.ts";
import { type NatsConfig, NatsProcess } from "./nats-process.ts";
import { fetchHealthErrors } from "./peer-groups.ts";

type Kind = NatsServerPlan["kind"];

/** The order of server updates. The standalone (`single`) server is first, because it may have to release its port. */
const KINDS = ["single", "cluster"] as const;

/**
 * Empty marker files for completed steps. `seeded`: the single server has the founder's earlier resources. `frozen`:
 * the single server accepts no writes, because the cluster may have taken over.
 */
type Mark = "seeded" | "frozen";

/** The file that records the replica id and address with which the clustered server first ran. */
const OWNER_FILE = "owner";

export interface NatsMemberOptions {
  readonly replicaId: string;
  /** The directory that contains one subdirectory per NATS member. */
  readonly folder: string;
  readonly program: string;
  readonly listen: string;
  readonly advertise: string;
  readonly clock: Clock;
  readonly log: Log;
}

export interface DesiredNatsServers extends Pick<NatsServerPlan, "peers" | "pins"> {
  readonly single: ServerExposure;
  readonly cluster: ServerExposure;
}

/** The processes and files of one NATS member. Only the founder runs two servers, during the migration to a cluster. */
export class NatsMemberServers {
  readonly name: string;
  readonly credentials: NatsCredentials;
  readonly #options: NatsMemberOptions;
  readonly #folder: string;
  readonly #processes: Readonly<Record<Kind, NatsProcess>>;
  readonly #connections = new Map<string, NatsConnection>();
  readonly #health: Record<Kind, NatsServerHealth> = {
    single: INITIAL_HEALTH,
    cluster: INITIAL_HEALTH,
  };
  #hasFiles = false;
  #owner: string | undefined;

  constructor(name: string, credentials: NatsCredentials, options: NatsMemberOptions) {
    this.name = name;
    this.credentials = credentials;
    this.#options = options;
    this.#folder = join(options.folder, name);
    const own = { ...options, folder: this.#folder };
    this.#processes = {
      single: new NatsProcess({ ...own, name: "single" }),
      cluster: new NatsProcess({ ...own, name: "cluster" }),
    };
    const path = join(this.#folder, OWNER_FILE);
    this.#owner = existsSync(path) ? readFileSync(path, "utf8") : undefined;
  }

  /** Whether the store was written under another replica id or address, and so may be a copy from a running server. */
  get isInherited(): boolean {
    return (this.#owner ?? this.#self) !== this.#self;
  }

  get advertise(): string {
    return this.#options.advertise;
  }

  get #self(): string {
    return `${this.#options.replicaId} ${this.#options.advertise}\n`;
  }

  has(file: Mark | Kind): boolean {
    return existsSync(join(this.#folder, file));
  }

  mark(mark: Mark): Promise<void> {
    return replaceFile(join(this.#folder, mark), async () => undefined);
  }

  /** Removes what an interrupted start left in the single server's store. */
  clearSingle(): Promise<void> {
    return rm(join(this.#folder, "single"), { recursive: true, force: true });
  }

  async clearEarlierNatsMembers(): Promise<void> {
    const { folder } = this.#options;
    for (const name of readdirSync(folder).filter((one) => one.startsWith("weir-")))
      if (name !== this.name) await rm(join(folder, name), { recursive: true, force: true });
  }

  /** Starts, stops or restarts the servers to match `wanted`. Calls must not overlap. */
  async run(wanted: DesiredNatsServers): Promise<void> {
    if (!this.#hasFiles && this.name !== "") await this.#writeFiles();
    if (wanted.cluster !== "off" && this.#owner === undefined) {
      await replaceFile(join(this.#folder, OWNER_FILE), (file) => file.writeFile(this.#self));
      this.#owner = this.#self;
    }
    for (const kind of KINDS) {
      if (wanted[kind] === "off") await this.#processes[kind].stop();
      else await this.#processes[kind].run(this.#config(kind, wanted));
    }
    for (const kind of KINDS) {
      const health = this.#health[kind];
      if (wanted[kind] === "off" || !needsRestart(health)) continue;
      await this.#processes[kind].restart();
      this.#health[kind] = healthAfterRestart(health);
      this.#options.log.warn({ nats: kind }, `the NATS server was restarted: ${health.reason}`);
    }
  }

  /** Returns the health of the servers that should run. */
  health(wanted: DesiredNatsServers): NatsServerHealth[] {
    return KINDS.filter((kind) => wanted[kind] !== "off").map((kind) => this.#health[kind]);
  }

  /** Queries the health API of each running server. The next `run` restarts a server that needs it. */
  async checkHealth(wanted: DesiredNatsServers, hasQuorum: boolean): Promise<void> {
    for (const kind of KINDS) {
      if (this.#processes[kind].addressWith(this.#config(kind, wanted)) === undefined) continue;
      const check = await this.connect(kind, NATS_USERS.system, wanted)
        .then(fetchHealthErrors)
        .then(
          (errors) => ({ hasResponded: true, errors }),
          (error: unknown) => ({
            hasResponded: false,
            errors: [`its health API does not respond (${errorMessage(error)})`],
          }),
        );
      this.#health[kind] = healthAfterCheck(
        this.#health[kind],
        check,
        hasQuorum || kind === "single",
      );
    }
  }

  /** Returns a cached connection to one of the local servers. Rejects until the server runs as `wanted` specifies. */
  async connect(kind: Kind, user: string, wanted: DesiredNatsServers): Promise<NatsConnection> {
    const address = this.#processes[kind].addressWith(this.#config(kind, wanted));
    if (address === undefined) throw new Error("this replica's NATS server is not running yet");
    const url = this.urlOf(user, wanted[kind] === "public" ? this.localAddress : address);
    const kept = this.#connections.get(`${kind} ${user}`);
    if (kept?.isClosed() === false) return kept;
    const [server] = parseNatsServers({ servers: [url] });
    const connection = await dialNats(server as NonNullable<typeof server>, {
      servers: [url],
      name: "weir supervisor",
      inboxPrefix: "_INBOX",
      certificates: natsClientCertificates(() => this.credentials),
      clock: this.#options.clock,
      random: Math.random,
    });
    // Another job may have connected meanwhile. If so, use that job's connection.
    const other = this.#connections.get(`${kind} ${user}`);
    if (other?.isClosed() === false) return connection.close().then(() => other);
    this.#connections.set(`${kind} ${user}`, connection);
    return connection;
  }

  /** The address at which this machine reaches its own public client port. */
  get localAddress(): string {
    const { listen } = this.#options;
    const loopback = hostOf(listen) === "::" ? "::1" : "127.0.0.1";
    return joinHostPort(
      isWildcard(listen) ? loopback : hostOf(listen),
      splitHostPort(natsAddress(listen, "clients")).port,
    );
  }

  urlOf(user: string, address: string): string {
    return `tls://${user}:${this.credentials.password}@${address}`;
  }

  async stop(): Promise<void> {
    for (const connection of this.#connections.values()) connection.close().catch(() => undefined);
    await Promise.all(Object.values(this.#processes).map((process) => process.close()));
  }

  #config(kind: Kind, wanted: DesiredNatsServers): NatsConfig {
    const { listen, advertise } = this.#options;
    return natsConfigOf({
      ...wanted,
      kind,
      listen,
      advertise,
      name: this.name,
      isPublic: wanted[kind] === "public",
      password: this.credentials.password,
    });
  }

  async #writeFiles(): Promise<void> {
    makeFolder(this.#folder);
    for (const part of ["cert", "key", "ca"] as const) {
      const path = join(this.#folder, TLS_FILES[part]);
      await replaceFile(path, (file) => file.writeFile(this.credentials[part]));
    }
    this.#hasFiles = true;
  }
}

export function natsClientCertificates(credentials: () => NatsCredentials): ClientCertificates {
  return { current: credentials, caName: "the CA of this cluster's NATS servers" };
}
