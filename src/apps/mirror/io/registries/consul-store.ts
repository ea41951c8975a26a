import type { Clock } from "../../../../shared/timing/clock.ts";
import { pause } from "../../../../shared/timing/pause.ts";
import { serializeConsulInstance } from "../../core/consul-format.ts";
import { MIRROR_ENTRY_PREFIX } from "../../core/entry-formats.ts";
import type { ListableRegistry, StoreFolder, StoreSession } from "../../entry-store.ts";
import { MAX_CONNECTIONS, type RegistryAccess, RegistryClient } from "./registry-client.ts";
import { RegistrySession } from "./registry-session.ts";

/** A mirrored entry survives for an hour while no mirror runs, so that an operator has time to restart the mirror. */
const COPY_CHECK = { TTL: "1h", Status: "passing", DeregisterCriticalServiceAfter: "1m" };
const REPORT_MS = 600_000;
/** The first TTL update is sent early, because the previous mirror may have died nearly an hour ago. */
const FIRST_REPORT_MS = 10_000;

/** The pause between blocking queries, so that a flapping check does not overload the Consul agent. */
const PAUSE_MS = 200;
/** The maximum age of a Consul response. Must exceed `PAUSE_MS` plus one round trip. */
const OLD_ANSWERS_MS = 1_000;

const WAIT = "60s";
/**
 * How long Consul may hold a blocking query (a long poll) open when there are too many services for each to have its
 * own connection. The wait is short so that the services' queries can take turns on the connections.
 */
const SHORT_WAIT = "2s";

/** The service under which Consul lists its own servers. */
const OWN_SERVICE = "consul";

/** The fields that Weir reads from one element of Consul's response to `/v1/health/service/NAME`. */
interface HealthEntry {
  readonly Node: { readonly Node: string; readonly Address: string };
  readonly Service: {
    readonly ID: string;
    readonly Service: string;
    readonly Kind?: string;
    readonly Address: string;
    readonly Port: number;
    readonly Tags: readonly string[] | null;
    readonly Meta: Readonly<Record<string, string>> | null;
  };
  readonly Checks: readonly { readonly Status: string; readonly Type?: string }[];
}

/** Each folder is a service. Writes go to the configured Consul agent. */
export function consulStore(access: RegistryAccess, clock: Clock): ListableRegistry {
  return {
    async services() {
      const client = new RegistryClient(access);
      const { json } = await client.get("/v1/catalog/services").finally(() => client.close());
      return Object.keys(json ?? {}).filter((name) => name !== OWN_SERVICE);
    },
    // A local Consul agent writes to the catalog of its whole datacenter.
    async spansMachines() {
      const client = new RegistryClient(access);
      const nodes = await client.get("/v1/catalog/nodes").catch(() => undefined);
      client.close();
      return !Array.isArray(nodes?.json) || nodes.json.length !== 1;
    },
    open: (folders, listener) => new ConsulSession(access, clock, listener).start(folders),
  };
}

class ConsulSession extends RegistrySession implements StoreSession {
  protected readonly staleMs = OLD_ANSWERS_MS;

  start(folders: readonly StoreFolder[]): this {
    // Long blocking queries occupy one connection per folder, so use them only if a connection remains for writes.
    const wait = folders.length < MAX_CONNECTIONS ? WAIT : SHORT_WAIT;
    for (const folder of folders)
      this.#follow(folder, wait).catch((error: unknown) => this.failed(error));
    this.#reportIn(FIRST_REPORT_MS);
    return this;
  }

  async put(folder: StoreFolder, name: string, value: string): Promise<void> {
    const body = { ...JSON.parse(value), Name: folder.path, Check: COPY_CHECK };
    await this.client.send("PUT", "/v1/agent/service/register", body);
    this.wrote(folder, name, value);
  }

  async remove(folder: StoreFolder, name: string): Promise<void> {
    const id = encodeURIComponent(name);
    // Check first, because a Consul agent reports success when it deregisters an unknown service.
    await this.client.get(`/v1/agent/service/${id}`).catch((error: Error) => {
      const fix = "give the --from with which it was written, or wait an hour";
      throw new Error(`another agent of Consul may keep it; ${fix} (${error.message})`);
    });
    await this.client.send("PUT", `/v1/agent/service/deregister/${id}`);
    this.wrote(folder, name, undefined);
  }

  async #follow(folder: StoreFolder, wait: string): Promise<void> {
    const path = `/v1/health/service/${encodeURIComponent(folder.path)}?wait=${wait}`;
    let index = 0;
    while (!this.isOver) {
      const { headers, content } = await this.client.read(
        `${path}&index=${index}`,
        (json) => new Map((json as HealthEntry[]).map(entryOf)),
      );
      if (this.isOver) return;
      // Instances hidden by ACLs must not be treated as removed. Consul sends this header since 1.11.
      if (headers["x-consul-results-filtered-by-acls"] === "true")
        throw new Error(`Consul hides instances of ${folder.path}: allow the token to read them`);
      const next = Number(headers["x-consul-index"]);
      // The index goes backwards after a restore. Source: developer.hashicorp.com/consul/api-docs/features/blocking.
      index = next >= index ? next : 0;
      this.listed(folder, content);
      await pause(this.clock, PAUSE_MS);
    }
  }

  #reportIn(delayMs: number): void {
    this.cancelRenewal = this.clock.after(delayMs, () => {
      void this.#report();
      this.#reportIn(REPORT_MS);
    });
  }

  /** Renews the TTL checks of the entries that this mesh's mirrors wrote, so that those of a former mesh expire. */
  async #report(): Promise<void> {
    const ids = [...this.answered].flatMap(([{ mark }, entries]) =>
      [...entries.keys()].filter((name) => name.startsWith(mark)),
    );
    for (const id of ids) {
      const path = `/v1/agent/check/pass/${encodeURIComponent(`service:${id}`)}`;
      // Ignore failures: the entry belongs to another agent, or was just removed, which the watch reports.
      await this.client.send("PUT", path).catch(() => undefined);
    }
  }
}

function entryOf({ Node, Service, Checks }: HealthEntry): [name: string, text: string] {
  const { ID, Port, Address } = Service;
  const fields = {
    ID,
    Port,
    Address: Address || Node.Address,
    Tags: Service.Tags ?? [],
    Meta: Service.Meta ?? {},
  };
  const isCritical = Checks.some(({ Status }) => Status === "critical");
  // Flag a mirrored entry whose TTL has expired. It then differs from the desired entry, and is rewritten.
  if (ID.startsWith(MIRROR_ENTRY_PREFIX))
    return [ID, serializeConsulInstance({ ...fields, ...(isCritical && { IsCritical: true }) })];
  const types = Checks.map(({ Type = "" }) => Type).filter(Boolean);
  const foreign = {
    Name: Service.Service,
    Kind: Service.Kind ?? "",
    Checks: [...new Set(types)].sort(),
    IsCritical: isCritical,
  };
  // Service IDs are unique only per Consul agent, so append the node name.
  return [`${ID}@${Node.Node}`, serializeConsulInstance({ ...fields, ...foreign })];
}
