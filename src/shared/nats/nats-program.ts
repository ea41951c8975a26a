import { execFile } from "node:child_process";
import { delimiter, dirname, join, resolve } from "node:path";
import { promisify } from "node:util";
import { errorMessage, MeshError } from "../core/mesh-error.ts";
import { isOlderNats, natsDefectsOf, RECOMMENDED_NATS_VERSION } from "../core/nats-versions.ts";
import { isExecutable } from "../files/executable.ts";

/** The timeout for `nats-server -v`. It is generous, because it only guards against a hang. */
const VERSION_TIMEOUT_MS = 20_000;

/** Debian installs nats-server here, which is not in every user's PATH. */
const SYSTEM_FOLDER = "/usr/sbin";

/** NATS 2.9 cannot sync each write to disk, and after a crash a 2.9 server may never catch up with the others. */
const OLDEST_RELEASE = "2.10.0";

/**
 * Finds nats-server next to the Node binary, as in Weir's packages, or on `searchPath`.
 * @param given the path from the settings, if any
 * @param isNewCluster whether to reject versions with known defects, which an existing cluster may keep using
 * @returns the program's absolute path
 * @throws MeshError INVALID_ARGUMENT
 */
export async function findNatsProgram(
  given: string | undefined,
  searchPath = "",
  isNewCluster = false,
): Promise<string> {
  const unusable = (why: string): MeshError => {
    const needs = isNewCluster
      ? `a new cluster needs nats-server ${RECOMMENDED_NATS_VERSION}`
      : "this replica runs nats-server 2.10";
    const message = `${needs} or newer, but ${why}; install it or Weir's own package, or name it with --nats-program`;
    return new MeshError("INVALID_ARGUMENT", message);
  };
  const folders = [dirname(process.execPath), ...searchPath.split(delimiter), SYSTEM_FOLDER];
  const found = folders.flatMap((folder) => (folder === "" ? [] : join(folder, "nats-server")));
  const path = (given === undefined ? found : [given]).find(isExecutable);
  if (path === undefined)
    throw unusable(given === undefined ? "there is none on PATH" : `${given} is no program`);
  const { stdout } = await promisify(execFile)(resolve(path), ["-v"], {
    timeout: VERSION_TIMEOUT_MS,
  }).catch((error: unknown) => Promise.reject(unusable(errorMessage(error))));
  const [version] = /(?<=^nats-server: v)\d+\.\d+\S*/.exec(stdout) ?? [];
  if (version === undefined || isOlderNats(version, OLDEST_RELEASE))
    throw unusable(`${path} is ${version ?? "another program"}`);
  if (isNewCluster && natsDefectsOf(version).length > 0)
    throw unusable(
      `${path} is ${version}, which has known defects (docs/reference/nats-versions.md)`,
    );
  return resolve(path);
}
