import { spawn } from "node:child_process";
import { once } from "node:events";
import { text } from "node:stream/consumers";
import { isatty } from "node:tty";
import type { Environment } from "../core/environment.ts";
import { MeshError } from "../core/mesh-error.ts";
import { parseJsonOrUndefined } from "../core/parse-json.ts";
import { readTextFile } from "../files/text-file.ts";
import { errorText } from "../network/error-text.ts";

/** The timeout of a credential plugin that has a terminal. A sign-in code is valid for up to this long. */
const PLUGIN_TIMEOUT_MS = 900_000;

/** The plugin timeout without a terminal. It is shorter, because a prompt may go unseen while all requests wait. */
const UNATTENDED_TIMEOUT_MS = 120_000;

/** How many trailing characters of a credential plugin's stderr are kept for the error message. */
const MAX_SAID_CHARACTERS = 1_000;

export interface KubernetesCredential {
  readonly token?: string | undefined;
  /** The client certificate, as PEM. */
  readonly cert?: string | undefined;
  readonly key?: string | undefined;
}

/** Returns the credential for a request. @param refused the credential that the server has just rejected */
export type CredentialSource = (
  refused?: KubernetesCredential,
) => KubernetesCredential | Promise<KubernetesCredential>;

export interface KubernetesAccess {
  readonly server: string;
  /** The CA certificates as PEM; `undefined` for the system's CAs. */
  readonly ca?: string | undefined;
  readonly serverName?: string | undefined;
  readonly isUnverified?: boolean | undefined;
  readonly proxy?: URL | undefined;
  readonly credential: CredentialSource;
}

/** The `exec` of a kubeconfig's user. */
export interface CredentialPlugin {
  readonly apiVersion: string;
  readonly command: string;
  readonly interactiveMode?: string | undefined;
  /** The `spec.cluster` of the ExecCredential, for a plugin with `provideClusterInfo`. */
  readonly cluster?: object | undefined;
  readonly args?: readonly string[] | null | undefined;
  readonly env?: readonly { readonly name: string; readonly value: string }[] | null | undefined;
}

/** @throws MeshError INVALID_ARGUMENT that names the file. */
export function readCredentialFile(path: string): string {
  try {
    return readTextFile(path);
  } catch (error) {
    throw new MeshError("INVALID_ARGUMENT", `cannot read ${path}: ${errorText(error)}`);
  }
}

/** Gets credentials from an exec plugin, as used by EKS, GKE and AKS. Reruns it after expiry or rejection. */
export function pluginCredentials(plugin: CredentialPlugin, env: Environment): CredentialSource {
  let last: Promise<KubernetesCredential & { readonly expiresAtMs: number }> | undefined;
  return async (refused) => {
    const asked = last;
    const known = await asked?.catch(() => undefined);
    if (known !== undefined && known !== refused && Date.now() < known.expiresAtMs) return known;
    // Concurrent requests share one run of the credential plugin.
    if (last === asked || last === undefined) last = runPlugin(plugin, env);
    return last;
  };
}

async function runPlugin({ apiVersion, command, ...plugin }: CredentialPlugin, env: Environment) {
  const interactive = plugin.interactiveMode !== "Never" && isatty(0);
  const info = {
    apiVersion,
    kind: "ExecCredential",
    spec: { interactive, cluster: plugin.cluster },
  };
  const own = Object.fromEntries((plugin.env ?? []).map(({ name, value }) => [name, value]));
  const fail = (why: string): never => {
    throw new MeshError("UNAUTHENTICATED", `the credential plugin ${command} ${why}`);
  };
  if (plugin.interactiveMode === "Always" && !interactive) fail("needs a terminal");
  const variables = { ...env, ...own, KUBERNETES_EXEC_INFO: JSON.stringify(info) };
  const stdout = await outputOf(command, plugin.args ?? [], variables, interactive).catch(
    (error: unknown) => fail(`failed: ${errorText(error)}`),
  );
  const status = statusIn(stdout);
  const { token, clientCertificateData: cert, clientKeyData: key, expirationTimestamp } = status;
  if (token === undefined && cert === undefined) fail("printed no ExecCredential with a status");
  const expiresAtMs = Date.parse(expirationTimestamp ?? "") || Number.POSITIVE_INFINITY;
  return { token, cert, key, expiresAtMs };
}

/** Runs a command and returns its stdout. Its stderr is passed through, since it may ask the user to sign in. */
async function outputOf(
  command: string,
  args: readonly string[],
  env: Environment,
  isInteractive: boolean,
): Promise<string> {
  const child = spawn(command, args, {
    env,
    stdio: [isInteractive ? "inherit" : "ignore", "pipe", "pipe"],
    signal: AbortSignal.timeout(isatty(2) ? PLUGIN_TIMEOUT_MS : UNATTENDED_TIMEOUT_MS),
  });
  let said = "";
  child.stderr.setEncoding("utf8").on("data", (part: string) => {
    process.stderr.write(part);
    said = (said + part).slice(-MAX_SAID_CHARACTERS);
  });
  const [stdout, [code, signal]] = await Promise.all([text(child.stdout), once(child, "close")]);
  if (code !== 0) throw new Error(said.trim() || `it ended with ${code ?? signal}`);
  return stdout;
}

/** Parses an ExecCredential's status. The parser's error is dropped, because it would quote the secret. */
function statusIn(output: string): Environment {
  return (parseJsonOrUndefined(output) as { status?: Environment } | undefined)?.status ?? {};
}
