import { accessSync, constants, existsSync, readdirSync } from "node:fs";
import { dirname } from "node:path";
import { hostOf, splitHostPort } from "../../shared/core/host-port.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { DEFAULT_STATE_DIR, NO_STATE_DIR } from "../../shared/core/trust.ts";
import { makeFolder } from "../../shared/files/make-folder.ts";
import { errorCode, storageFailedError } from "../../shared/files/storage-error.ts";

export const DEFAULT_PORT = 7400;
const DEFAULT_CLUSTER = "weir";

interface ServerPlace {
  readonly listen: string;
  readonly cluster: string;
  readonly replicaId: string;
  readonly nats?: readonly string[] | undefined;
}

/**
 * Names the state directory after the settings that distinguish the servers of one working directory, so that the order
 * of their starts does not matter. The name omits the machine's own addresses, and the replica id of a standalone
 * server, because both can change between two starts of the same server.
 */
export function defaultStateDir({ listen, cluster, replicaId, nats }: ServerPlace): string {
  const [host, { port }] = [hostOf(listen), splitHostPort(listen)];
  // Such a server has another address at each start, so nothing identifies it as the successor of an earlier one.
  if (port === 0) return NO_STATE_DIR;
  const isLoopbackAlias = /^127\.[\d.]+$/.test(host) && host !== "127.0.0.1";
  // Each part has its own separator, so that different settings never give the same name.
  return [
    DEFAULT_STATE_DIR,
    isLoopbackAlias ? `-${host}` : "",
    isLoopbackAlias || port !== DEFAULT_PORT ? `-${port}` : "",
    cluster === DEFAULT_CLUSTER ? "" : `_${cluster}`,
    nats === undefined ? "" : `@${replicaId}`,
  ].join("");
}

/**
 * Creates the default state directory.
 * @returns the error for changes that need the disk, if the server must run without the directory
 * @throws MeshError STORAGE_FAILED if an unusable directory may hold state, because an empty server would drop its guards
 */
export function prepareDefaultStateDir(stateDir: string): MeshError | undefined {
  try {
    makeFolder(stateDir);
    accessSync(stateDir, constants.W_OK);
    return undefined;
  } catch (cause) {
    const failure = storageFailedError("write", stateDir, cause);
    // EEXIST: the path is a link to a volume that is not mounted.
    if (errorCode(cause) === "EEXIST" || mayHoldState(stateDir)) throw failure;
    const message = `this server cannot keep changes across a restart (${failure.message}). Start it with a writable --state-dir, or with --state-dir ${NO_STATE_DIR} to accept that a restart discards all changes`;
    return new MeshError("STORAGE_FAILED", message, { cause });
  }
}

function mayHoldState(stateDir: string): boolean {
  try {
    return readdirSync(stateDir).length > 0;
  } catch (error) {
    return !["ENOENT", "ENOTDIR"].includes(errorCode(error)) && existsSync(dirname(stateDir));
  }
}
