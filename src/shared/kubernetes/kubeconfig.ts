import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import { parse } from "yaml";
import { z } from "zod";
import { describeExpectation } from "../config/expected-values.ts";
import type { Environment } from "../core/environment.ts";
import { joinHostPort } from "../core/host-port.ts";
import { MeshError } from "../core/mesh-error.ts";
import { PROXY_PORTS, proxyFromEnvironment } from "../network/proxy-tunnel.ts";
import { ACCOUNT_FOLDER } from "./core/account-folder.ts";
import {
  type CredentialSource,
  type KubernetesAccess,
  pluginCredentials,
  readCredentialFile,
} from "./credentials.ts";

/** Unsupported user fields. Ignoring them would send requests as a different user than the kubeconfig specifies. */
const UNSUPPORTED = ["auth-provider", "username", "as", "as-groups"];

const text = z.string().optional();

/** Parsed loosely because, as in kubectl, only the entries of the chosen context must be valid. */
const entries = z.array(z.looseObject({ name: z.string().catch("") })).nullish();

const plugin = z.object({
  apiVersion: z.string(),
  command: z.string(),
  interactiveMode: text,
  provideClusterInfo: z.boolean().nullish(),
  args: z.array(z.string()).nullish(),
  env: z.array(z.object({ name: z.string(), value: z.string() })).nullish(),
});

const user = z.looseObject({ token: text, tokenFile: text, exec: plugin.nullish() });

const context = z.object({ cluster: z.string(), user: text });

const cluster = z.looseObject({
  server: z.url({ protocol: /^https?$/ }),
  "tls-server-name": text,
  "proxy-url": text,
  extensions: entries,
});

const kubeconfigSchema = z.object({
  "current-context": text,
  contexts: entries,
  clusters: entries,
  users: entries,
});

export interface KubeconfigSelection {
  /** Default: `KUBECONFIG`, then the pod's own cluster, then `~/.kube/config`. */
  readonly kubeconfig?: string | undefined;
  /** Default: the file's `current-context`. */
  readonly context?: string | undefined;
  readonly env: Environment;
}

/** @throws MeshError INVALID_ARGUMENT that names the file and the problem. */
export function loadKubernetesAccess({
  kubeconfig,
  context: wanted,
  env,
}: KubeconfigSelection): KubernetesAccess {
  if (kubeconfig !== undefined) return fromFiles([kubeconfig], wanted, env);
  const { KUBECONFIG: list = "", KUBERNETES_SERVICE_HOST: host = "" } = env;
  if (list === "" && wanted === undefined && host !== "") {
    return {
      server: `https://${joinHostPort(host, Number(env["KUBERNETES_SERVICE_PORT"] ?? 443))}`,
      ca: readCredentialFile(join(ACCOUNT_FOLDER, "ca.crt")),
      // The kubelet replaces the token every hour.
      credential: () => ({ token: readCredentialFile(join(ACCOUNT_FOLDER, "token")).trim() }),
    };
  }
  const paths =
    list === "" ? [join(env["HOME"] ?? homedir(), ".kube", "config")] : list.split(delimiter);
  const present = paths.filter((path) => existsSync(path));
  if (present.length > 0) return fromFiles(present, wanted, env);
  throw invalid(`this is no pod, and ${paths.join(" or ")} does not exist; add --kubeconfig FILE`);
}

/** Merges kubeconfigs as kubectl does: the first file that defines a name wins, and paths are relative to that file. */
function fromFiles(
  paths: readonly string[],
  wanted: string | undefined,
  env: Environment,
): KubernetesAccess {
  const files = paths.map((path) => ({ path, ...readKubeconfig(path) }));
  const named = <T>(
    what: "context" | "cluster" | "user",
    name: string | undefined,
    schema: z.ZodType<T>,
  ): { readonly value: T; readonly folder: string } => {
    const all = files.flatMap((file) =>
      (file[`${what}s`] ?? []).map((entry) => ({ entry, path: file.path })),
    );
    const found = all.find(({ entry }) => entry.name === name);
    if (found === undefined) {
      const known = all.map(({ entry }) => entry.name).join(", ") || "none";
      const missing = name === undefined ? "current-context" : `${what} ${name}`;
      throw invalid(`${paths.join(", ")} has no ${missing}; its ${what}s: ${known}`);
    }
    const problem = `${found.path}: the ${what} ${name} cannot be used`;
    return {
      value: checked(schema, found.entry[what] ?? {}, problem),
      folder: dirname(found.path),
    };
  };
  const current = files.map((file) => file["current-context"]).find(Boolean);
  const chosen = named("context", wanted ?? current, context).value;
  const { value: place, folder } = named("cluster", chosen.cluster, cluster);
  const account = chosen.user ? named("user", chosen.user, user) : { value: {}, folder };
  const unsupported = UNSUPPORTED.find((key) => Reflect.get(account.value, key));
  if (unsupported !== undefined)
    throw invalid(
      `${paths.join(", ")}: ${unsupported} is not supported; use \`kubectl proxy\`, or a token`,
    );
  const ca = pemOf(place, "certificate-authority", folder);
  return {
    server: place.server,
    ca,
    serverName: place["tls-server-name"],
    isUnverified: place["insecure-skip-tls-verify"] === true,
    proxy: proxyOf(place["proxy-url"] || proxyFromEnvironment(place.server, env)),
    credential: credentialsOf(account.value, account.folder, env, clusterInfoOf(place, ca)),
  };
}

/** Describes a cluster to a credential plugin. Source: client-go, `ConfigToExecCluster`. */
function clusterInfoOf(place: z.infer<typeof cluster>, ca: string | undefined): object {
  const forPlugin = place.extensions?.find(
    ({ name }) => name === "client.authentication.k8s.io/exec",
  );
  return {
    server: place.server,
    "tls-server-name": place["tls-server-name"],
    "insecure-skip-tls-verify": place["insecure-skip-tls-verify"],
    "certificate-authority-data": ca && Buffer.from(ca).toString("base64"),
    "proxy-url": place["proxy-url"],
    "disable-compression": place["disable-compression"],
    config: forPlugin?.["extension"] ?? null,
  };
}

function proxyOf(given: string | undefined): URL | undefined {
  if (given === undefined) return undefined;
  const url = URL.parse(given);
  if (url !== null && url.protocol in PROXY_PORTS) return url;
  throw invalid("the proxy of proxy-url or HTTPS_PROXY must be a URL with http, https or socks5");
}

function readKubeconfig(path: string): z.infer<typeof kubeconfigSchema> {
  const content = readCredentialFile(path);
  let document: unknown;
  try {
    document = parse(content, { logLevel: "error" });
  } catch (error) {
    // Keep only the first line of the error, because the rest quotes the file.
    throw invalid(`${path} is not YAML: ${String(error).split(/:?\n/)[0]}`);
  }
  return checked(kubeconfigSchema, document ?? {}, `${path} is not a kubeconfig`);
}

function checked<T>(schema: z.ZodType<T>, value: unknown, problem: string): T {
  const result = schema.safeParse(value, { error: describeExpectation });
  if (result.success) return result.data;
  const [issue] = result.error.issues;
  throw invalid([problem, issue?.path.join("."), issue?.message].filter(Boolean).join(": "));
}

function credentialsOf(
  of: z.infer<typeof user>,
  folder: string,
  env: Environment,
  clusterInfo: object,
): CredentialSource {
  const { exec, token, tokenFile } = of;
  if (exec) {
    const command = exec.command.includes("/") ? resolve(folder, exec.command) : exec.command;
    return pluginCredentials(
      { ...exec, command, ...(exec.provideClusterInfo && { cluster: clusterInfo }) },
      env,
    );
  }
  const read = () => ({
    token: tokenFile === undefined ? token : readCredentialFile(resolve(folder, tokenFile)).trim(),
    cert: pemOf(of, "client-certificate", folder),
    key: pemOf(of, "client-key", folder),
  });
  read();
  return read;
}

function pemOf(entry: Readonly<Record<string, unknown>>, key: string, folder: string) {
  const [data, path] = [entry[`${key}-data`], entry[key]];
  if (typeof data === "string" && data !== "") return Buffer.from(data, "base64").toString();
  return typeof path === "string" && path !== ""
    ? readCredentialFile(resolve(folder, path))
    : undefined;
}

function invalid(message: string): MeshError {
  return new MeshError("INVALID_ARGUMENT", message);
}
