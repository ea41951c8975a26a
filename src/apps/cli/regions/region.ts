import { type Command, InvalidArgumentError, Option } from "commander";
import { formatDuration } from "../../../shared/core/duration-text.ts";
import { isLoopback } from "../../../shared/core/loopback.ts";
import { DEFAULT_NAMESPACE } from "../../../shared/core/names.ts";
import { isServicePattern } from "../../../shared/core/regions.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  controlPlaneAddresses,
  namespaceOf,
  parseHostPort,
  parseServers,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import { parseLifetimeMs } from "../identity/ca-options.ts";
import { printJson } from "../output.ts";

/** The control plane makes several calls to the other region before it responds. */
const JOIN_TIMEOUT_MS = 60_000;

const DEFAULT_TTL_MS = 3_600_000;

interface RegionOptions extends ConnectionOptions {
  readonly export?: readonly string[];
  readonly callers?: readonly string[];
  readonly failover?: readonly string[];
  readonly priority?: number;
  readonly address?: readonly string[];
  readonly relay?: string;
  readonly replace?: boolean;
  readonly ttl?: number;
}

export function defineRegion(command: Command, context: CliContext): void {
  addRegionOptions(
    command
      .command("invite")
      .description("print a single-use token with which another cluster can join"),
  )
    .option("--ttl <duration>", "time until the token expires (default: 1h)", parseLifetimeMs)
    .action((name: string, options: RegionOptions) => invite(context, name, options));
  addRegionOptions(
    command.command("join").description("connect to the cluster that created a token"),
  )
    .argument("[token]", "token from `weir region invite` in the other region (env: WEIR_JOIN)")
    .action((name: string, token: string | undefined, options: RegionOptions) =>
      join(context, name, token ?? context.env["WEIR_JOIN"], options),
    );
  addClientOptions(
    command
      .command("resume")
      .description(
        "confirm that this restored cluster replaces the original, and reconnect its regions",
      ),
  )
    .addOption(jsonOption())
    .action((options: ConnectionOptions) => resume(context, options));
}

function addRegionOptions(command: Command): Command {
  return addClientOptions(command)
    .addOption(jsonOption())
    .argument("<name>", "name of the other region in this cluster")
    .option(
      "--export <service,...>",
      "local services that the region may discover and call, as NAME, NAMESPACE/NAME, NAMESPACE/* or *; repeatable (default: none)",
      parsePatterns,
    )
    .option(
      "--callers <service,...>",
      "services of the region that may call the exported services; repeatable (default: all)",
      parsePatterns,
    )
    .option(
      "--failover <service,...>",
      "local services that may fail over to the region; repeatable (default: none)",
      parsePatterns,
    )
    .option(
      "--priority <n>",
      "failover order of the region; lower numbers are tried first (default: 1)",
      parsePriority,
    )
    .option(
      "--address <host:port,...>",
      "addresses of the other region's control plane or relay; repeatable (default: the addresses that it announces)",
      (text: string, former: readonly string[] = []) => [...former, ...parseServers(text)],
    )
    .option(
      "--relay <host:port>",
      "address at which the other region reaches this cluster's `weir gateway --relay`",
      parseHostPort,
    )
    .option(
      "--replace",
      "disconnect the cluster that has joined under this name, but keep the settings of its Region",
    );
}

export function jsonOption(): Option {
  return new Option("--json", "short for --output json").implies({ output: "json" });
}

function parsePatterns(text: string, former: readonly string[] = []): string[] {
  const patterns = text.split(",").map((one) => one.trim());
  if (!patterns.every(isServicePattern))
    throw new InvalidArgumentError('Write orders, shop/cart, "shop/*" or "*".');
  return [...former, ...patterns];
}

function parsePriority(text: string): number {
  if (!/^(\d{1,3}|1000)$/.test(text))
    throw new InvalidArgumentError("Write a number from 0 to 1000.");
  return Number(text);
}

function requestOf(
  context: CliContext,
  name: string,
  options: RegionOptions,
): { name: string; spec: string; ownAddresses: readonly string[]; replace: boolean | undefined } {
  const namespace = namespaceOf(context, options);
  // With a namespace, `*` must not export the other namespaces.
  const isComplete = (pattern: string): boolean =>
    namespace === undefined ||
    pattern.includes("/") ||
    (namespace === DEFAULT_NAMESPACE && pattern !== "*");
  const qualify = (pattern: string): string =>
    isComplete(pattern) ? pattern : `${namespace}/${pattern}`;
  const spec = JSON.stringify({
    export: options.export?.map(qualify),
    callers: options.callers?.map(qualify),
    failover: options.failover?.map(qualify),
    priority: options.priority,
    addresses: options.address,
    relay: options.relay,
  });
  return {
    name,
    spec,
    ownAddresses: controlPlaneAddresses(context, options),
    replace: options.replace,
  };
}

async function invite(context: CliContext, name: string, options: RegionOptions): Promise<void> {
  const { ttl = DEFAULT_TTL_MS } = options;
  const request = { ...requestOf(context, name, options), ttlSeconds: ttl / 1_000 };
  const invitation = await withApi(context, options, (api) => api.regions.inviteRegion(request));
  if (options.output === "json") return printJson(context, { name, ...invitation });
  const { terminal } = context;
  terminal.out(`${invitation.token}\n`);
  terminal.say(
    `the token is valid for ${formatDuration(ttl)}; in ${name}, run \`WEIR_JOIN=TOKEN weir region join NAME\`, where NAME names this region`,
  );
  if (invitation.addresses.every((one) => isLoopback(one)))
    terminal.say(
      `the token contains only ${invitation.addresses.join(", ")}; a region on another machine must join with --address`,
    );
}

async function resume(context: CliContext, options: ConnectionOptions): Promise<void> {
  const { resumed } = await withApi(context, options, (api) => api.regions.resumeRegions({}));
  if (options.output === "json") return printJson(context, { resumed });
  const { terminal } = context;
  if (resumed.length === 0)
    return terminal.say("no region is paused or rejected, so nothing has changed");
  for (const name of resumed) terminal.out(`resumed the link to ${name}\n`);
  terminal.say(
    "each region first checks that the original is silent; `weir regions` shows the state",
  );
}

async function join(
  context: CliContext,
  name: string,
  token: string | undefined,
  options: RegionOptions,
): Promise<void> {
  if (!token)
    throw new UsageError(
      "set WEIR_JOIN to the token from `weir region invite` in the other region",
    );
  const request = { ...requestOf(context, name, options), token, requestId: context.newId() };
  const { confirmed } = await withApi(context, options, (api) =>
    api.regions.joinRegion(request, JOIN_TIMEOUT_MS),
  );
  if (options.output === "json") return printJson(context, { name, confirmed });
  context.terminal.out(`joined the region ${name}\n`);
  if (!confirmed)
    context.terminal.say(
      `${name} has not confirmed the join yet; the control plane keeps trying, and \`weir regions\` shows the state`,
      "warn",
    );
}
