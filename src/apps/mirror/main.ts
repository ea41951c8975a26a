import { openControlPlaneAccess } from "../../client/open-control-plane-access.ts";
import { createClientDependencies } from "../../client/system-dependencies.ts";
import { withoutBrackets, withoutPort } from "../../shared/core/host-port.ts";
import { isThisMachine } from "../../shared/core/loopback.ts";
import { errorMessage, MeshError } from "../../shared/core/mesh-error.ts";
import { readTextFile } from "../../shared/files/text-file.ts";
import type { Log } from "../../shared/log/log.ts";
import { createProgramLog } from "../../shared/log/program-log.ts";
import { systemNetwork } from "../../shared/network/local-network.ts";
import { systemClock } from "../../shared/timing/system-clock.ts";
import { ClientCertificateFiles } from "../../shared/tls/client-certificates.ts";
import type { MigrationConfig, MirrorConfig, SourceRegistry, StoreConfig } from "./config.ts";
import type { ExternalRegistry, ListableRegistry } from "./entry-store.ts";
import { etcdStore } from "./io/etcd/etcd-store.ts";
import { Migration, type MigrationPlan, planMigration, REGISTRY_NAMES } from "./migration.ts";
import { Mirror } from "./start.ts";

/** A machine tag that matches no instance. */
const OTHER_MACHINE = "elsewhere";

export type { MigrationPlan };

/** Starts a mirror, which connects and reconnects on its own. @throws MeshError if a configured file is unusable */
export async function runMirror(config: MirrorConfig, softwareVersion: string): Promise<Mirror> {
  const log = logOf(config);
  const store = await openStore(config.store, log);
  const dependencies = { ...createClientDependencies(config.access, softwareVersion, log), store };
  const pairs = config.pairs.map(
    ({ namespace, service, path }) => `${namespace}/${service}=${path}`,
  );
  const task = [config.store.kind, config.registry, ...pairs.sort()].join(" ");
  const mirror = new Mirror(withReaders(config, config.store.servers), dependencies, task);
  mirror.start();
  return mirror;
}

/** @throws MeshError if a configured file is unusable, or a registry is unreachable */
export async function runMigration(
  config: MigrationConfig,
  softwareVersion: string,
): Promise<Migration> {
  const log = logOf(config);
  const store = await openFormer(config.from, log);
  const migration = new Migration(await withFormerReaders(config, store), {
    ...createClientDependencies(config.access, softwareVersion, log),
    store,
  });
  await migration.start();
  return migration;
}

/** Plans a migration without changing either registry. @throws MeshError */
export async function runMigrationDryRun(config: MigrationConfig): Promise<MigrationPlan> {
  const log = logOf(config);
  const { openApi } = createClientDependencies(config.access, "", log);
  const store = await openFormer(config.from, log);
  return planMigration(await withFormerReaders(config, store), { openApi, log, store });
}

async function withFormerReaders(
  config: MigrationConfig,
  store: ListableRegistry,
): Promise<MigrationConfig> {
  if (await store.spansMachines?.()) return { ...config, readersMachine: OTHER_MACHINE };
  return withReaders(config, [new URL(config.from.url).host]);
}

/** The clients of an external registry are invisible, so they count as local only if the whole registry is. */
function withReaders<Config extends object>(config: Config, servers: readonly string[]): Config {
  const isLocal = servers
    .map((server) => withoutBrackets(withoutPort(server)))
    .every((host) => isThisMachine(host) || systemNetwork.has(host));
  return { ...config, readersMachine: isLocal ? systemNetwork.machine : OTHER_MACHINE };
}

function logOf({ logFormat }: Pick<MirrorConfig, "logFormat">): Log {
  return createProgramLog({ env: process.env, name: "mirror", format: logFormat });
}

async function openFormer(from: SourceRegistry, log: Log): Promise<ListableRegistry> {
  const { kind, url, ca, cert, key, user, secretFile, secret } = from;
  const secretNow = () => (secretFile === undefined ? secret : secretIn(secretFile)) ?? "";
  secretNow();
  const basic = () => Buffer.from(`${user}:${secretNow()}`).toString("base64");
  const headers = (): Record<string, string> => {
    if (kind === "eureka") return user === undefined ? {} : { authorization: `Basic ${basic()}` };
    return secretNow() === "" ? {} : { "x-consul-token": secretNow() };
  };
  const hasFiles = ca !== undefined || cert !== undefined || key !== undefined;
  const certificates = hasFiles
    ? new ClientCertificateFiles({ ca, cert, key }, systemClock, log)
    : undefined;
  const access = { name: REGISTRY_NAMES[kind], url, certificates, headers };
  if (kind === "eureka") {
    const { eurekaStore } = await import("./io/registries/eureka-store.ts");
    return eurekaStore(access, systemClock);
  }
  const { consulStore } = await import("./io/registries/consul-store.ts");
  return consulStore(access, systemClock);
}

async function openStore(
  { kind, servers, tls, user }: StoreConfig,
  log: Log,
): Promise<ExternalRegistry> {
  if (kind === "zookeeper") {
    const { zookeeperStore } = await import("./io/zookeeper/zookeeper-store.ts");
    return zookeeperStore(servers, systemClock);
  }
  const access = openControlPlaneAccess({ ...tls, program: "mirror" }, systemClock, log);
  const login = user && { name: user.name, password: secretIn(user.passwordFile) };
  return etcdStore({ servers, access, user: login, clock: systemClock });
}

function secretIn(path: string): string {
  try {
    return readTextFile(path).trimEnd();
  } catch (error) {
    const why = errorMessage(error);
    throw new MeshError("INVALID_ARGUMENT", `cannot read the secret in ${path}: ${why}`);
  }
}
