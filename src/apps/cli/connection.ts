import { type Command, InvalidArgumentError, Option } from "commander";
import type { ControlPlaneApi } from "../../api/control-plane-api.ts";
import type { ControlPlaneAccessSettings } from "../../client/control-plane-access.ts";
import { withElectionRetries } from "../../client/election-retries.ts";
import { withFailover } from "../../client/failover.ts";
import { parseHostPort as readHostPort } from "../../shared/core/host-port.ts";
import { namespaceForName, ownNamespace } from "../../shared/core/own-namespace.ts";
import { NO_IDENTITY } from "../../shared/core/trust.ts";
import type { CliContext } from "./context.ts";
import { UsageError } from "./exit-code.ts";

/** The default address of `weir server` and `weir dev`. */
export const DEFAULT_SERVER = "127.0.0.1:7400";

export const GENERAL_HELP_GROUP = "General options:";

export const CONNECTION_HELP_GROUP = "Connection options:";

export interface AccessOptions {
  readonly server?: readonly string[];
  readonly namespace?: string;
  readonly identity?: string;
  readonly ca?: string;
  readonly cert?: string;
  readonly key?: string;
  readonly serverName?: string;
  readonly tokenFile?: string;
  readonly insecure?: boolean;
}

export interface ConnectionOptions extends AccessOptions {
  readonly output: "table" | "json";
}

export function addClientOptions(command: Command): Command {
  return addOutputOption(addControlPlaneOptions(command));
}

export function addOutputOption(command: Command): Command {
  return command.addOption(
    new Option("-o, --output <format>", "output format")
      .choices(["table", "json"])
      .default("table")
      .helpGroup(GENERAL_HELP_GROUP),
  );
}

/** Adds the connection options without `--output`, for long-running programs. */
export function addControlPlaneOptions(command: Command): Command {
  return command
    .optionsGroup(CONNECTION_HELP_GROUP)
    .option(
      "--server <host:port,...>",
      "addresses of the control plane replicas; repeatable (alias: --control-plane, env: WEIR_SERVER)",
      (text: string, former: readonly string[] = []) => [...former, ...parseServers(text)],
    )
    .option(
      "--identity <dir>",
      "directory with the credentials from `weir init` or `weir join`, or `none` to use no identity (env: WEIR_IDENTITY)",
    )
    .option(
      "--ca <file>",
      "connect with TLS and trust this CA certificate (PEM); `system` trusts the system's CAs (env: WEIR_CA)",
    )
    .option("--cert <file>", "client certificate for mutual TLS (env: WEIR_CERT)")
    .option("--key <file>", "private key for --cert (env: WEIR_KEY)")
    .option(
      "--server-name <name>",
      "name to expect in the server's certificate, if different from the server's address",
    )
    .option(
      "--token-file <file>",
      "file with the bearer token to send (env: WEIR_TOKEN_FILE, or the token itself in WEIR_TOKEN)",
    )
    .option("--insecure", "allow sending the bearer token to another machine without TLS")
    .optionsGroup(GENERAL_HELP_GROUP)
    .option(
      "-n, --namespace <name>",
      "namespace of the service; defaults to that of a service identity, otherwise `default` (env: WEIR_NAMESPACE)",
    )
    .optionsGroup("Options:");
}

/** Accepts `host:port` with a port from 1 to 65535. @throws InvalidArgumentError */
export function parseHostPort(text: string): string {
  if (!readHostPort(text)?.port) {
    throw new InvalidArgumentError(`Write HOST:PORT, for example ${DEFAULT_SERVER}.`);
  }
  return text;
}

export function parseServers(text: string): string[] {
  return text.split(",").map((one) => parseHostPort(one.trim()));
}

export async function connectToAnyReplica(
  context: CliContext,
  options: AccessOptions,
): Promise<ControlPlaneApi> {
  const addresses = controlPlaneAddresses(context, options);
  const access = await context.withIdentity(addresses, accessSettingsOf(context, options));
  const replicas = await Promise.all(addresses.map((one) => context.connect(one, access)));
  return withElectionRetries(withFailover(replicas), context.clock);
}

export async function withApi<T>(
  context: CliContext,
  options: ConnectionOptions,
  use: (api: ControlPlaneApi) => Promise<T>,
): Promise<T> {
  const api = await connectToAnyReplica(context, options);
  try {
    return await use(api);
  } finally {
    api.close();
  }
}

/** The addresses of the control plane, from flag, variable, identity or default. @throws UsageError */
export function controlPlaneAddresses(
  context: CliContext,
  options: AccessOptions,
): readonly string[] {
  return configuredServers(context, options) ?? [DEFAULT_SERVER];
}

/** The control plane addresses from a flag, variable or identity, without a default. @throws UsageError */
export function configuredServers(
  context: CliContext,
  options: AccessOptions,
): readonly string[] | undefined {
  if (options.server !== undefined) return options.server;
  const name = context.env["WEIR_SERVER"] ? "WEIR_SERVER" : "WEIR_CONTROL_PLANE";
  const joined =
    name === "WEIR_SERVER" ? [] : context.joinedServers(accessSettingsOf(context, options));
  if (joined.length > 0) return joined;
  const fromEnv = context.env[name];
  if (!fromEnv) return undefined;
  try {
    return parseServers(fromEnv);
  } catch {
    throw new UsageError(`${name} is "${fromEnv}"; write HOST:PORT like ${DEFAULT_SERVER}`);
  }
}

/** Credentials from flags and variables. A token is never a flag, because `ps` shows flags to all users. */
export function accessSettingsOf(
  { env }: CliContext,
  options: AccessOptions,
): ControlPlaneAccessSettings {
  const { serverName, insecure } = options;
  const hasOthers = (options.ca ?? options.cert ?? options.tokenFile) !== undefined;
  if (hasOthers && (options.identity ?? NO_IDENTITY) !== NO_IDENTITY)
    throw new UsageError(
      "--identity takes the place of --ca, --cert and --token-file: leave those out",
    );
  const identity = options.identity ?? (hasOthers ? undefined : nonEmpty(env["WEIR_IDENTITY"]));
  return {
    identity,
    ca: options.ca ?? nonEmpty(env["WEIR_CA"]),
    cert: options.cert ?? nonEmpty(env["WEIR_CERT"]),
    key: options.key ?? nonEmpty(env["WEIR_KEY"]),
    serverName,
    tokenFile: options.tokenFile ?? nonEmpty(env["WEIR_TOKEN_FILE"]),
    token: nonEmpty(env["WEIR_TOKEN"]),
    insecure,
  };
}

/** Treats an empty variable as unset, as shells and compose files do. */
function nonEmpty(variable: string | undefined): string | undefined {
  return variable === "" ? undefined : variable;
}

/** The namespace from flag or variable; `undefined` when neither is set. */
export function namespaceOf({ env }: CliContext, options: AccessOptions): string | undefined {
  return options.namespace ?? (env["WEIR_NAMESPACE"] || undefined);
}

/** The namespace of short names. It is `SEVERAL_NAMESPACES` if the identity has several, and none is chosen. */
export function shortNameNamespace(context: CliContext, options: AccessOptions): string {
  return (
    namespaceOf(context, options) ??
    ownNamespace(context.identityServices(accessSettingsOf(context, options)))
  );
}

/** Parses a service argument: `orders`, or `shop/orders` with a namespace. */
export function parseServiceArgument(
  context: CliContext,
  options: AccessOptions,
  text: string,
): { namespace: string; service: string } {
  const slash = text.indexOf("/");
  if (slash < 0)
    return {
      namespace: namespaceForName(text, shortNameNamespace(context, options)),
      service: text,
    };
  const namespace = text.slice(0, slash);
  if (options.namespace !== undefined && options.namespace !== namespace) {
    throw new UsageError(`${text} names another namespace than --namespace ${options.namespace}`);
  }
  return { namespace, service: text.slice(slash + 1) };
}
