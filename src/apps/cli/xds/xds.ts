import { resolve } from "node:path";
import type { Command } from "commander";
import { WORKLOAD_FILES } from "../../../discovery/core/xds/workload.ts";
import type { ClusterMember } from "../../../replication/cluster-status.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { DEFAULT_NAMESPACE, isName } from "../../../shared/core/names.ts";
import { namespaceForName, ownNamespace } from "../../../shared/core/own-namespace.ts";
import { quoteUntrusted } from "../../../shared/core/text.ts";
import {
  type AccessOptions,
  accessSettingsOf,
  addClientOptions,
  type ConnectionOptions,
  controlPlaneAddresses,
  namespaceOf,
  shortNameNamespace,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import {
  envoyBootstrap,
  envoyIdentityBootstrap,
  grpcBootstrap,
  grpcIdentityBootstrap,
  SYSTEM_CA,
} from "./xds-bootstrap.ts";
import { envoyListeners } from "./xds-listeners.ts";

interface BootstrapOptions extends ConnectionOptions {
  readonly envoy?: boolean;
  readonly listeners?: string;
  readonly id?: string;
  readonly workload?: string;
}

export function defineXds(xds: Command, context: CliContext): void {
  addClientOptions(xds.command("bootstrap"))
    .description(
      "print the xDS bootstrap file (GRPC_XDS_BOOTSTRAP) that connects a gRPC application to the control plane",
    )
    .option("--envoy", "print a bootstrap file for Envoy (envoy -c FILE) instead of gRPC")
    .option("--listeners <file>", "file from which Envoy loads the output of `weir xds listeners`")
    .option(
      "--workload <dir>",
      "use mutual TLS with the certificates in this directory, which is a service's subdirectory of an agent's --workload-dir",
    )
    .option(
      "--id <name>",
      "name that identifies the xDS client in agent lists and drain reports",
      context.env["HOSTNAME"] || "app",
    )
    .action(async (options: BootstrapOptions) => {
      const { id = "" } = options;
      const namespace = clientNamespace(context, options);
      if (options.workload !== undefined)
        return print(
          context,
          await withIdentity(context, resolve(options.workload), options, namespace),
        );
      const access = accessSettingsOf(context, options);
      const members = await membersOf(context, options);
      const servers = replicas(controlPlaneAddresses(context, options), members);
      const bootstrap = { servers, access, id };
      if (options.envoy === true) {
        if (access.ca === SYSTEM_CA) {
          throw new UsageError(
            "Envoy needs a file of CAs: --ca /etc/ssl/certs/ca-certificates.crt",
          );
        }
        const token = await tokenOf(context, access);
        print(context, envoyBootstrap({ ...bootstrap, token, listeners: options.listeners }));
        return;
      }
      if (access.token !== undefined || access.tokenFile !== undefined) {
        context.terminal.say(
          "gRPC's libraries cannot send a token: give them a client certificate (--cert, --key)",
        );
      }
      print(context, grpcBootstrap(bootstrap, namespace));
    });
  xds
    .command("listeners")
    .description(
      "convert `gateway:` documents into listener configuration for an Envoy front proxy",
    )
    .argument("<file>", "YAML or JSON file that defines hosts, routes and certificates")
    .option(
      "-n, --namespace <name>",
      "namespace of the services that name none; defaults to that of a service identity, otherwise `default` (env: WEIR_NAMESPACE)",
    )
    .action(async (file: string, options: AccessOptions) => {
      const namespace = checkedNamespace(shortNameNamespace(context, options));
      const { parseGateways } = await import("../../../routing/schema/gateway-document.ts");
      print(context, envoyListeners(parseGateways(file, await context.readText(file), namespace)));
    });
}

/** Returns the namespace in which a gRPC client's targets are resolved; `undefined` leaves it to the control plane. */
function clientNamespace(context: CliContext, options: BootstrapOptions): string | undefined {
  const { workload, envoy } = options;
  if (envoy === true) {
    if ((options.namespace ?? DEFAULT_NAMESPACE) === DEFAULT_NAMESPACE) return undefined;
    throw new UsageError(
      "Envoy takes its service names from its listeners; give --namespace to `weir xds listeners` instead",
    );
  }
  // With --workload, the client uses that directory's certificate, and not the credentials of this command.
  const certified = context.identityServices(
    workload === undefined
      ? accessSettingsOf(context, options)
      : { cert: resolve(workload, WORKLOAD_FILES.cert) },
  );
  const namespace =
    namespaceOf(context, options) ?? (certified.length > 0 ? ownNamespace(certified) : undefined);
  return namespace === undefined ? undefined : checkedNamespace(namespace);
}

function checkedNamespace(namespace: string): string {
  if (isName(namespaceForName("SERVICE", namespace))) return namespace;
  throw new UsageError(
    `the namespace ${quoteUntrusted(namespace)} must consist of lower-case letters, digits and hyphens`,
  );
}

async function withIdentity(
  context: CliContext,
  folder: string,
  { id = "", envoy, listeners }: BootstrapOptions,
  namespace: string | undefined,
): Promise<object> {
  await context.readText(`${folder}/${WORKLOAD_FILES.roots}`).catch(() => {
    context.terminal.say(
      `${folder} has no ${WORKLOAD_FILES.roots} yet: it must be NAMESPACE/SERVICE in the --workload-dir of an agent that has joined`,
    );
  });
  if (envoy) return envoyIdentityBootstrap(folder, id, listeners);
  return grpcIdentityBootstrap(folder, id, namespace);
}

/** Prints JSON without the usual `apiVersion` field, because Envoy rejects unknown fields. */
function print({ terminal }: CliContext, bootstrap: object): void {
  terminal.out(`${JSON.stringify(bootstrap, undefined, 2)}\n`);
}

/** @returns no members if the control plane cannot list them */
async function membersOf(
  context: CliContext,
  options: ConnectionOptions,
): Promise<readonly ClusterMember[]> {
  const named = controlPlaneAddresses(context, options);
  try {
    return (await withApi(context, options, (api) => api.admin.listMembers({}))).members;
  } catch (error) {
    if (!(error instanceof MeshError)) throw error;
    context.terminal.say(`${named.join(", ")} was not asked for other replicas: ${error.message}`);
    return [];
  }
}

/** Returns the configured replicas, followed by the other cluster members as fallbacks. */
function replicas(named: readonly string[], members: readonly ClusterMember[]): string[] {
  const others = members.filter(({ isSelf, address }) => !isSelf && address !== "");
  return [...new Set([...named, ...others.map(({ address }) => address)])];
}

/** The file takes precedence over WEIR_TOKEN, as it does for the command's own connection. */
async function tokenOf(
  context: CliContext,
  { token, tokenFile }: ReturnType<typeof accessSettingsOf>,
): Promise<string> {
  return tokenFile === undefined ? (token ?? "") : (await context.readText(tokenFile)).trim();
}
