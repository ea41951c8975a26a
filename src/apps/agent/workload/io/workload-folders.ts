import { once } from "node:events";
import { chmodSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { createServer, type Socket } from "node:net";
import { join, resolve } from "node:path";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { WORKLOAD_FILES } from "../../../../discovery/core/xds/workload.ts";
import { SecretDiscoveryServiceService } from "../../../../gen/envoy/service/secret/v3/sds.ts";
import { SpiffeWorkloadAPIService } from "../../../../gen/spiffe/workload.ts";
import type { MeshIdentity } from "../../../../identity/mesh-identity.ts";
import { MeshError } from "../../../../shared/core/mesh-error.ts";
import { parseSpiffeId } from "../../../../shared/core/spiffe-id.ts";
import { makeFolder } from "../../../../shared/files/make-folder.ts";
import { storageFailedError } from "../../../../shared/files/storage-error.ts";
import type { Log } from "../../../../shared/log/log.ts";
import { createSdsServer } from "./secret-discovery.ts";
import { createWorkloadApi } from "./workload-api.ts";
import { createWorkloadIdentity, type WorkloadIdentity } from "./workload-identity.ts";
import { XdsRelay } from "./xds-relay.ts";

/** The `sun_path` limit on macOS; Linux allows four more bytes. Longer paths are silently truncated. */
const MAX_SOCKET_PATH_BYTES = 103;

/** Files are also written when nothing changed, which repairs a failed write or a deleted file. */
const REWRITE_MS = 60_000;

export interface WorkloadOptions {
  readonly identity: MeshIdentity;
  /** The `host:port` of each control plane replica. */
  readonly replicas: readonly string[];
  readonly log: Log;
}

/**
 * Maintains a `NAMESPACE/SERVICE` folder in `root` per identity, with files and sockets for programs that handle TLS
 * themselves.
 * @returns a function that stops the updates and closes the sockets
 * @throws MeshError
 */
export async function openWorkloadFolders(
  root: string,
  options: WorkloadOptions,
): Promise<() => void> {
  const ends: (() => void)[] = [];
  const stop = (): void => {
    for (const end of ends.splice(0)) end();
  };
  try {
    for (const svid of options.identity.svids()) {
      const folder = resolve(root, parseSpiffeId(svid.id)?.name ?? "");
      const identity = createWorkloadIdentity(options.identity, svid);
      ends.push(keepFiles(folder, identity, options.log));
      const api = new Server({ "grpc.enable_channelz": 0, "grpc.max_concurrent_streams": 100 });
      api.addService(SpiffeWorkloadAPIService, createWorkloadApi(identity));
      api.addService(SecretDiscoveryServiceService, createSdsServer(identity, options.log));
      const injector = api.createConnectionInjector(ServerCredentials.createInsecure());
      const relay = new XdsRelay(identity, options.replicas, options.log);
      ends.push(
        () => api.forceShutdown(),
        () => relay.stop(),
      );
      ends.push(
        await listenAt(folder, WORKLOAD_FILES.api, (one) => injector.injectConnection(one)),
      );
      ends.push(await listenAt(folder, WORKLOAD_FILES.xds, (one) => relay.accept(one)));
    }
  } catch (error) {
    stop();
    throw error;
  }
  return stop;
}

function keepFiles(folder: string, identity: WorkloadIdentity, log: Log): () => void {
  writeFiles(folder, identity);
  const rewrite = (): void => {
    try {
      writeFiles(folder, identity);
    } catch (err) {
      log.error({ err }, "the certificates of a workload are not up to date");
    }
  };
  const unsubscribe = identity.onChange(rewrite);
  const timer = setInterval(rewrite, REWRITE_MS).unref();
  return () => {
    unsubscribe();
    clearInterval(timer);
  };
}

/** Writes all files before renaming any, so that readers rarely see a mismatched key and certificate. */
function writeFiles(folder: string, identity: WorkloadIdentity): void {
  const { cert, key } = identity.svid();
  const files = [
    [join(folder, WORKLOAD_FILES.roots), identity.trust().roots],
    [join(folder, WORKLOAD_FILES.key), key],
    [join(folder, WORKLOAD_FILES.cert), cert],
  ] as const;
  const suffix = `.${process.pid}.tmp`;
  try {
    // The folder's permissions decide which users get this identity. An existing folder keeps its owner and mode.
    makeFolder(folder);
    for (const [path, text] of files) {
      rmSync(path + suffix, { force: true });
      writeFileSync(path + suffix, text, { flag: "wx", mode: 0o640 });
      // The umask of the systemd unit would remove the group's access.
      chmodSync(path + suffix, 0o640);
    }
    for (const [path] of files) renameSync(path + suffix, path);
  } catch (error) {
    throw storageFailedError("write", folder, error);
  }
}

/** Binds a temporary path and renames it, which atomically replaces the socket of a previous agent. */
async function listenAt(
  folder: string,
  name: string,
  accept: (socket: Socket) => void,
): Promise<() => void> {
  const [path, temporary] = [join(folder, name), join(folder, `.${process.pid}`)];
  if (Buffer.byteLength(path) > MAX_SOCKET_PATH_BYTES) {
    const message = `${path} is longer than the ${MAX_SOCKET_PATH_BYTES} bytes that a socket's path may have; use a shorter --workload-dir`;
    throw new MeshError("LISTEN_FAILED", message);
  }
  const server = createServer(accept);
  try {
    rmSync(temporary, { force: true });
    await once(server.listen(temporary), "listening");
    chmodSync(temporary, 0o660);
    renameSync(temporary, path);
  } catch (cause) {
    server.close();
    const message = `cannot listen on ${path}: ${String(cause)}; use another --workload-dir`;
    throw new MeshError("LISTEN_FAILED", message, { cause });
  }
  // A failed accept, for example without free descriptors, must not crash the agent.
  server.on("error", () => undefined);
  return () => void server.close();
}
