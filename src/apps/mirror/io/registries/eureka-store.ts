import { errorCodeAndMessage } from "../../../../shared/network/error-text.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import { pause } from "../../../../shared/timing/pause.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import { serializeEurekaInstance } from "../../core/eureka-format.ts";
import type {
  ListableRegistry,
  StoreFolder,
  StoreListener,
  StoreSession,
} from "../../entry-store.ts";
import { RecentWriteOverlay } from "./own-writes.ts";
import { type RegistryAccess, RegistryClient } from "./registry-client.ts";

/** The polling interval. Eureka servers cache their responses for up to 30 s anyway. */
const ASK_MS = 5_000;

/** Eureka's standard heartbeat interval. Servers stop evicting instances if they receive too few heartbeats. */
const RENEW_MS = 30_000;
/** How long mirrored entries survive while no mirror runs. Equal to the lease of imported instances in Weir. */
const LEASE_S = 300;

/** How long a Eureka server may return stale responses after a change. */
const OLD_ANSWERS_MS = 60_000;

type Instance = Readonly<Record<string, unknown>>;

/** Each folder is a Eureka application. */
export function eurekaStore(access: RegistryAccess, clock: Clock): ListableRegistry {
  return {
    async services() {
      const client = new RegistryClient(access);
      try {
        return [...(await applications(client)).keys()];
      } finally {
        client.close();
      }
    },
    open: (folders, listener) => new EurekaSession(access, clock, folders, listener),
  };
}

class EurekaSession implements StoreSession {
  readonly #client: RegistryClient;
  readonly #clock: Clock;
  readonly #folders: readonly StoreFolder[];
  readonly #listener: StoreListener;
  readonly #writes: RecentWriteOverlay;
  #listed: ReadonlyMap<string, ReadonlyMap<string, string>> = new Map();
  readonly #cancelRenewal: () => void;
  #isOver = false;

  constructor(
    access: RegistryAccess,
    clock: Clock,
    folders: readonly StoreFolder[],
    listener: StoreListener,
  ) {
    this.#client = new RegistryClient(access);
    this.#clock = clock;
    this.#folders = folders;
    this.#listener = listener;
    this.#writes = new RecentWriteOverlay(OLD_ANSWERS_MS, clock);
    this.#follow().catch((error: unknown) => this.#failed(error));
    this.#cancelRenewal = repeatEvery(clock, RENEW_MS, () => void this.#renew());
  }

  async put(folder: StoreFolder, name: string, value: string): Promise<void> {
    const instance = {
      ...JSON.parse(value),
      dataCenterInfo: {
        "@class": "com.netflix.appinfo.InstanceInfo$DefaultDataCenterInfo",
        name: "MyOwn",
      },
      leaseInfo: { renewalIntervalInSecs: RENEW_MS / 1_000, durationInSecs: LEASE_S },
    };
    await this.#client.send("POST", `/apps/${encodeURIComponent(folder.path)}`, { instance });
    this.#wrote(folder, name, value);
  }

  async remove(folder: StoreFolder, name: string): Promise<void> {
    await this.#client.send("DELETE", pathOf(folder, name)).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
    });
    this.#wrote(folder, name, undefined);
  }

  close(): void {
    this.#isOver = true;
    this.#cancelRenewal();
    this.#client.close();
  }

  async #follow(): Promise<void> {
    while (!this.#isOver) {
      this.#listed = await applications(this.#client);
      if (this.#isOver) return;
      for (const folder of this.#folders) this.#listener.listed(folder, this.#entriesOf(folder));
      await pause(this.#clock, ASK_MS);
    }
  }

  #wrote(folder: StoreFolder, name: string, value: string | undefined): void {
    this.#writes.add(folder, name, value);
    if (!this.#isOver) this.#listener.listed(folder, this.#entriesOf(folder));
  }

  #entriesOf(folder: StoreFolder): ReadonlyMap<string, string> {
    return this.#writes.over(folder, this.#listed.get(folder.path) ?? new Map());
  }

  async #renew(): Promise<void> {
    for (const folder of this.#folders)
      for (const name of this.#entriesOf(folder).keys()) {
        if (!name.startsWith(folder.mark)) continue;
        // If the server has lost the entry, forget the write. The next listing then causes a rewrite.
        await this.#client.send("PUT", pathOf(folder, name)).catch((error: unknown) => {
          if (isNotFound(error)) this.#writes.forget(folder, name);
        });
      }
  }

  #failed(error: unknown): void {
    if (this.#isOver) return;
    this.close();
    this.#listener.ended(errorCodeAndMessage(error).message);
  }
}

/** Returns serialized instances, by application and instance id. */
async function applications(client: RegistryClient): Promise<Map<string, Map<string, string>>> {
  return (await client.read("/apps/", applicationsIn)).content;
}

function applicationsIn(json: unknown): Map<string, Map<string, string>> {
  const answer = json as { applications: { application: Application | readonly Application[] } };
  return new Map(
    listOf(answer.applications.application).map(({ name, instance }) => [
      name.toString(),
      new Map(listOf(instance).map((one) => [idOf(one), serializeEurekaInstance(one)])),
    ]),
  );
}

interface Application {
  readonly name: string;
  readonly instance: Instance | readonly Instance[];
}

/** Some Eureka servers send a single-element list as a bare object. */
function listOf<One>(value: One | readonly One[] | undefined): readonly One[] {
  if (value === undefined) return [];
  return Array.isArray(value) ? value : [value as One];
}

/** Falls back to the host name, because old Eureka clients have no instance id. */
function idOf({ instanceId, hostName }: Instance): string {
  return String(instanceId ?? hostName);
}

function pathOf({ path }: StoreFolder, name: string): string {
  return `/apps/${encodeURIComponent(path)}/${encodeURIComponent(name)}`;
}

function isNotFound(error: unknown): boolean {
  return error instanceof Error && "code" in error && error.code === "INSTANCE_NOT_FOUND";
}
