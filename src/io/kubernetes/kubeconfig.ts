import { existsSync } from "node:fs";
import { homedir } from "node:os";
import { delimiter, dirname, join, resolve } from "node:path";
import { parse } from "yaml";
import { z } from "zod";
import { joinHostPort } from "../../core/model/host-port.ts";
import { MeshError } from "../../core/model/mesh-error.ts";
import {
  type ClusterAccess,
  type CredentialSource,
  credentialFile,
  type Environment,
  pluginCredentials,
} from "./credentials.ts";

const ACCOUNT_FOLDER = "/var/run/secrets/kubernetes.io/serviceaccount";

/** Without these, requests would take another way or have another sender than the file says. */
const UNSUPPORTED = ["proxy-url", "auth-provider", "username", "as", "as-groups"];

const text = z.string().optional();

const entries = <Shape extends z.ZodRawShape>(shape: Shape) =>
  z.array(z.object({ name: z.string() }).extend(shape)).nullish();

const plugin = z.object({
  apiVersion: z.string(),
  command: z.string(),
  args: z.array(z.string()).nullish(),
  env: z.array(z.object({ name: z.string(), value: z.string() })).nullish(),
});

const user = z.looseObject({ token: text, tokenFile: text, exec: plugin.optional() });

const kubeconfigSchema = z.object({
  "current-context": text,
  contexts: entries({ context: z.object({ cluster: z.string(), user: text }) }),
  clusters: entries({
    cluster: z.looseObject({ server: z.url({ protocol: /^https?$/ }), "tls-server-name": text }),
  }),
  users: entries({ user: user.nullish() }),
});

/** Which cluster to use. */
export interface ClusterChoice {
  /** Default: `KUBECONFIG`, then the pod's own cluster, then `~/.kube/config`. */
  readonly kubeconfig?: string | undefined;
  /** Default: the file's `current-context`. */
  readonly context?: string | undefined;
  readonly env: Environment;
}

/** @throws MeshError INVALID_ARGUMENT that names the file and the problem. */
export function clusterAccess({ kubeconfig, context, env }: ClusterChoice): ClusterAccess {
  if (kubeconfig !== undefined) return fromFiles([kubeconfig], context, env);
  const { KUBECONFIG: list = "", KUBERNETES_SERVICE_HOST: host = "" } = env;
  if (list === "" && context === undefined && host !== "") {
    return {
      server: `https://${joinHostPort(host, Number(env["KUBERNETES_SERVICE_PORT"] ?? 443))}`,
      ca: credentialFile(join(ACCOUNT_FOLDER, "ca.crt")),
      // The kubelet replaces the token every hour.
      credential: () => ({ token: credentialFile(join(ACCOUNT_FOLDER, "token")).trim() }),
    };
  }
  const paths =
    list === "" ? [join(env["HOME"] ?? homedir(), ".kube", "config")] : list.split(delimiter);
  const present = paths.filter((path) => existsSync(path));
  if (present.length > 0) return fromFiles(present, context, env);
  throw invalid(`this is no pod, and ${paths.join(" or ")} does not exist; add --kubeconfig FILE`);
}

/** As for kubectl, the first file that has a name decides, and its paths are relative to it. */
function fromFiles(paths: readonly string[], wanted: string | undefined, env: Environment) {
  const files = paths.map((path) => ({ folder: dirname(path), ...readKubeconfig(path) }));
  const named = <Entry extends { readonly name: string }>(
    what: string,
    name: string | undefined,
    of: (file: (typeof files)[number]) => readonly Entry[] | null | undefined,
  ): Entry & { readonly folder: string } => {
    const all = files.flatMap((file) =>
      (of(file) ?? []).map((one) => ({ ...one, folder: file.folder })),
    );
    const found = all.find((one) => one.name === name);
    if (found !== undefined) return found;
    const known = all.map((one) => one.name).join(", ") || "none";
    const missing = name === undefined ? "current-context" : `${what} ${name}`;
    throw invalid(`${paths.join(", ")} has no ${missing}; its ${what}s: ${known}`);
  };
  const current = files.map((file) => file["current-context"]).find(Boolean);
  const { context } = named("context", wanted ?? current, (file) => file.contexts);
  const { cluster, folder } = named("cluster", context.cluster, (file) => file.clusters);
  const account = context.user ? named("user", context.user, (file) => file.users) : undefined;
  const unsupported = UNSUPPORTED.find((key) => cluster[key] ?? account?.user?.[key]);
  if (unsupported !== undefined)
    throw invalid(
      `${paths.join(", ")}: ${unsupported} is not supported; use \`kubectl proxy\`, or a token`,
    );
  return {
    server: cluster.server,
    ca: pemOf(cluster, "certificate-authority", folder),
    serverName: cluster["tls-server-name"],
    isUnverified: cluster["insecure-skip-tls-verify"] === true,
    credential: credentialsOf(account?.user ?? {}, account?.folder ?? folder, env),
  };
}

function readKubeconfig(path: string): z.infer<typeof kubeconfigSchema> {
  const content = credentialFile(path);
  let document: unknown;
  try {
    document = parse(content, { logLevel: "error" });
  } catch (error) {
    // The rest of the message quotes the file.
    throw invalid(`${path} is not YAML: ${String(error).split(/:?\n/)[0]}`);
  }
  const { data, error } = kubeconfigSchema.safeParse(document ?? {});
  if (data !== undefined) return data;
  const [issue] = error.issues;
  throw invalid(
    `${path} is not a kubeconfig: ${[issue?.path.join("."), issue?.message].filter(Boolean).join(": ")}`,
  );
}

function credentialsOf(
  of: z.infer<typeof user>,
  folder: string,
  env: Environment,
): CredentialSource {
  const { exec, token, tokenFile } = of;
  if (exec !== undefined) {
    const command = exec.command.includes("/") ? resolve(folder, exec.command) : exec.command;
    return pluginCredentials({ ...exec, command }, env);
  }
  const read = () => ({
    token: tokenFile === undefined ? token : credentialFile(resolve(folder, tokenFile)).trim(),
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
    ? credentialFile(resolve(folder, path))
    : undefined;
}

function invalid(message: string): MeshError {
  return new MeshError("INVALID_ARGUMENT", message);
}
