import { existsSync } from "node:fs";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import type { KvBucketOptions } from "../../../../replication/bus/cluster-bus.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import type { Log } from "../../../../shared/log/log.ts";
import type { Clock } from "../../../../shared/timing/clock.ts";
import type {
  LastGoodCopy,
  ResourceStore,
  SavedResources,
  ValueSigner,
} from "../resource-store.ts";
import { lastGoodCopyAt, openFileStore } from "./file-store.ts";
import { memoryStore, unwritableStore } from "./local-store.ts";
import { NatsStore } from "./nats-store.ts";
import { encodeResourceFile } from "./resource-file.ts";

/** The resource file of a single server. The name dates from release 0.1, as does that of `COPY_FILE`. */
const OWN_FILE = "policies";

/** The last good copy of the resources in NATS. */
const COPY_FILE = "policies-last-good";

export interface StoreOptions {
  readonly stateDir: string | undefined;
  /** The error for every write to a single server that could not create its state directory. */
  readonly refusal?: MeshError | undefined;
  /** The cluster's store; `undefined` for a single server. */
  readonly cluster?: Omit<KvBucketOptions, "clock"> & { readonly signer?: ValueSigner | undefined };
  readonly clock: Clock;
  readonly log: Log;
  /** Receives the reason why the last good copy was moved aside. Default: logs a warning. */
  readonly onDamage?: (reason: string) => void;
}

/**
 * Opens the store of this server's resources. The registry's lock on the state directory protects the files
 * here from other processes.
 *
 * @throws MeshError INVALID_ARGUMENT when there are policies from two sources, because only the operator
 * knows which ones are meant.
 */
export function openResourceStore({
  stateDir,
  refusal,
  cluster,
  clock,
  log,
  onDamage = (reason) => log.warn({}, reason),
}: StoreOptions): ResourceStore {
  const own = stateDir === undefined ? undefined : join(stateDir, OWN_FILE);
  const copy = stateDir === undefined ? undefined : join(stateDir, COPY_FILE);
  if (cluster !== undefined) {
    if (stateDir !== undefined) checkNoStandaloneFile(stateDir);
    const lastGood = copy === undefined ? NO_COPY : lastGoodCopyAt(copy, onDamage);
    return new NatsStore({ ...cluster, lastGood, clock, log });
  }
  if (copy !== undefined && existsSync(copy)) throw alsoCluster(copy);
  if (refusal !== undefined) return unwritableStore(clock, refusal);
  const store = own === undefined ? memoryStore(clock) : openFileStore(own, clock);
  if (store.state.problem !== "") log.error({}, store.state.problem);
  return store;
}

/**
 * Returns the initial resources for a new cluster from the last good copy. A single server's resource file is first
 * converted into that copy. Safe to repeat after an interruption. @throws MeshError STORAGE_FAILED
 */
export async function loadInitialResources(
  stateDir: string,
  clock: Clock,
  onDamage: (reason: string) => void,
): Promise<SavedResources | undefined> {
  const own = join(stateDir, OWN_FILE);
  const guards = `${own}-guards`;
  const copy = lastGoodCopyAt(join(stateDir, COPY_FILE), onDamage);
  const copied = copy.load();
  if (existsSync(own) || (copied === undefined && existsSync(guards))) {
    const store = openFileStore(own, clock);
    if (store.state.problem !== "") onDamage(store.state.problem);
    await store.close();
    const content = store.content();
    if ((copied ?? content).identity !== content.identity) throw alsoOwn(own);
    await copy.save(() => content);
    for (const path of [guards, own]) await rm(path, { force: true });
  }
  return copy.load();
}

export function hasClusterResources(stateDir: string): boolean {
  return existsSync(join(stateDir, COPY_FILE));
}

/** @throws MeshError INVALID_ARGUMENT if a replica that is to join a cluster has a single server's resource file */
export function checkNoStandaloneFile(stateDir: string): void {
  const own = join(stateDir, OWN_FILE);
  if (existsSync(own)) throw alsoOwn(own);
}

const NO_COPY: LastGoodCopy = { load: () => undefined, save: async () => undefined };

/** Builds the store's backup file from memory, because a cluster replica may have no state directory. */
export async function resourceFileOf(store: ResourceStore): Promise<[name: string, Uint8Array]> {
  return [store.shared ? COPY_FILE : OWN_FILE, await encodeResourceFile(store.content())];
}

function alsoOwn(path: string): MeshError {
  return new MeshError(
    "INVALID_ARGUMENT",
    `policies have two sources: ${path}, from the time before this server joined a cluster, and NATS. Move the file away, start the server, and copy the file's policies with \`weir policy import\` and its new path`,
  );
}

function alsoCluster(path: string): MeshError {
  return new MeshError(
    "INVALID_ARGUMENT",
    `${path} contains policies of a cluster, but no NATS servers are configured: configure them again. To run this server alone, move the file away, start the server, and copy the file's policies with \`weir policy import\` and its new path`,
  );
}
