import { execFile } from "node:child_process";
import { promisify } from "node:util";
import { MeshError } from "../../core/model/mesh-error.ts";
import { errorText } from "../error-text.ts";
import { readTextFile } from "../text-file.ts";

/** Leaves time for a plugin that opens a browser. */
const PLUGIN_TIMEOUT_MS = 120_000;

/** What a client shows to the API server. */
export interface Credential {
  readonly token?: string | undefined;
  /** PEM. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** Asked for each request. @param refused the one that the server has just rejected */
export type CredentialSource = (refused?: Credential) => Credential | Promise<Credential>;

/** Where an API server is, and how both sides know each other. */
export interface ClusterAccess {
  readonly server: string;
  /** PEM; `undefined` for the system's CAs. */
  readonly ca?: string | undefined;
  readonly serverName?: string | undefined;
  readonly isUnverified?: boolean | undefined;
  readonly credential: CredentialSource;
}

/** The `exec` of a kubeconfig's user. */
export interface CredentialPlugin {
  readonly apiVersion: string;
  readonly command: string;
  readonly args?: readonly string[] | null | undefined;
  readonly env?: readonly { readonly name: string; readonly value: string }[] | null | undefined;
}

export type Environment = Readonly<Record<string, string | undefined>>;

/** @throws MeshError INVALID_ARGUMENT that names the file. */
export function credentialFile(path: string): string {
  try {
    return readTextFile(path);
  } catch (error) {
    throw new MeshError("INVALID_ARGUMENT", `cannot read ${path}: ${errorText(error)}`);
  }
}

/** Runs a plugin, as the kubeconfigs of EKS, GKE and AKS ask, and again when its credential expires or is refused. */
export function pluginCredentials(plugin: CredentialPlugin, env: Environment): CredentialSource {
  let last: Promise<Credential & { readonly expiresAtMs: number }> | undefined;
  return async (refused) => {
    const asked = last;
    const known = await asked?.catch(() => undefined);
    if (known !== undefined && known !== refused && Date.now() < known.expiresAtMs) return known;
    // Requests that wait together share one run.
    if (last === asked || last === undefined) last = runPlugin(plugin, env);
    return last;
  };
}

async function runPlugin({ apiVersion, command, ...plugin }: CredentialPlugin, env: Environment) {
  const info = { apiVersion, kind: "ExecCredential", spec: { interactive: false } };
  const own = Object.fromEntries((plugin.env ?? []).map(({ name, value }) => [name, value]));
  const fail = (why: string): never => {
    throw new MeshError("UNAUTHENTICATED", `the credential plugin ${command} ${why}`);
  };
  const { stdout } = await promisify(execFile)(command, plugin.args ?? [], {
    env: { ...env, ...own, KUBERNETES_EXEC_INFO: JSON.stringify(info) },
    timeout: PLUGIN_TIMEOUT_MS,
  }).catch((error: unknown) => fail(`failed: ${errorText(error)}`));
  const status = statusIn(stdout);
  const { token, clientCertificateData: cert, clientKeyData: key, expirationTimestamp } = status;
  if (token === undefined && cert === undefined) fail("printed no ExecCredential with a status");
  const expiresAtMs = Date.parse(expirationTimestamp ?? "") || Number.POSITIVE_INFINITY;
  return { token, cert, key, expiresAtMs };
}

/** The parser's error is dropped, because it would quote the secret. */
function statusIn(output: string): Environment {
  try {
    return (JSON.parse(output) as { readonly status?: Environment }).status ?? {};
  } catch {
    return {};
  }
}
