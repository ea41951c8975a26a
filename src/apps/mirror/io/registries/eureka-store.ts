import type { Clock } from "../../../../shared/timing/clock.ts";
import { pause } from "../../../../shared/timing/pause.ts";
import { repeatEvery } from "../../../../shared/timing/repeat.ts";
import { serializeEurekaInstance } from "../../core/eureka-format.ts";
import type { ListableRegistry, StoreFolder, StoreSession } from "../../entry-store.ts";
import { type RegistryAccess, RegistryClient } from "./registry-client.ts";
import { RegistrySession } from "./registry-session.ts";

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
      return [...(await applications(client).finally(() => client.close())).keys()];
    },
    open: (folders, listener) => new EurekaSession(access, clock, listener).start(folders),
  };
}

class EurekaSession extends RegistrySession implements StoreSession {
  protected readonly staleMs = OLD_ANSWERS_MS;

  start(folders: readonly StoreFolder[]): this {
    this.#follow(folders).catch((error: unknown) => this.failed(error));
    this.cancelRenewal = repeatEvery(this.clock, RENEW_MS, () => void this.#renew());
    return this;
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
    await this.client.send("POST", `/apps/${encodeURIComponent(folder.path)}`, { instance });
    this.wrote(folder, name, value);
  }

  async remove(folder: StoreFolder, name: string): Promise<void> {
    await this.client.send("DELETE", pathOf(folder, name)).catch((error: unknown) => {
      if (!isNotFound(error)) throw error;
    });
    this.wrote(folder, name, undefined);
  }

  async #follow(folders: readonly StoreFolder[]): Promise<void> {
    while (!this.isOver) {
      const all = await applications(this.client);
      if (this.isOver) return;
      for (const folder of folders) this.listed(folder, all.get(folder.path) ?? new Map());
      await pause(this.clock, ASK_MS);
    }
  }

  async #renew(): Promise<void> {
    for (const folder of this.answered.keys())
      for (const name of this.entriesOf(folder).keys()) {
        if (!name.startsWith(folder.mark)) continue;
        // If the server has lost the entry, forget the write. The next listing then causes a rewrite.
        await this.client.send("PUT", pathOf(folder, name)).catch((error: unknown) => {
          if (isNotFound(error)) this.forgetWrite(folder, name);
        });
      }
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
