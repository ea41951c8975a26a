import { type Command, InvalidArgumentError, Option } from "commander";
import type { TokenView } from "../../../gen/weir/v1/identity.ts";
import { formatCountOf } from "../../../shared/core/counted.ts";
import { formatDuration } from "../../../shared/core/duration-text.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import { IDENTITY_ROLES } from "../../../shared/core/spiffe-id.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  controlPlaneAddresses,
  parseServiceArgument,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import { printJson } from "../output.ts";
import { type Column, formatTable } from "../table.ts";
import { parseLifetimeMs } from "./ca-options.ts";
import { defineRevoke } from "./revoke.ts";

interface CreateOptions extends ConnectionOptions {
  readonly service?: readonly string[];
  readonly role: string;
  readonly name?: string;
  readonly uses?: number;
  readonly ttl?: number;
  readonly bearer?: boolean;
}

export function defineToken(command: Command, context: CliContext): void {
  addClientOptions(
    command
      .command("create")
      .description("create a token and print it; the token cannot be shown again"),
  )
    .option(
      "--service <name>",
      "service whose identity the token grants, as NAME or NAMESPACE/NAME; repeatable",
      (text: string, former: readonly string[] = []) => [...former, text],
    )
    .addOption(
      new Option("--role <role>", "role that the token grants")
        .choices(IDENTITY_ROLES)
        .default("service"),
    )
    .option("--name <name>", "name of the identity, for tokens with the role reader or operator")
    .option(
      "--uses <n>",
      "number of times that the token can be used to join (default: 1)",
      parseUses,
    )
    .option(
      "--ttl <duration>",
      "time until the token expires (default: 1h, or 30d with --bearer)",
      parseLifetimeMs,
    )
    .option(
      "--bearer",
      "create a bearer token, which browsers, Prometheus and clients of other registries send with each request",
    )
    .action((options: CreateOptions) => create(context, options));
  addClientOptions(
    command.command("list").description("list the tokens that have not expired"),
  ).action(async (options: ConnectionOptions) => {
    const { tokens } = await withApi(context, options, (api) => api.identity.getAuthority({}));
    if (options.output === "json") printJson(context, { tokens });
    else if (tokens.length === 0)
      context.terminal.say("no tokens; make one with: weir token create --service orders");
    else context.terminal.out(formatTable(columns(context), tokens, context.terminal.hasColours));
  });
  addClientOptions(
    command
      .command("delete")
      .description(
        "delete a token; machines that already joined with the token keep their credentials",
      ),
  )
    .argument("<id>", "token ID, as listed by `weir token list`")
    .action(async (id: string, options: ConnectionOptions) => {
      await withApi(context, options, (api) => api.identity.deleteToken({ id }));
      if (options.output === "json") printJson(context, { deleted: id });
      else context.terminal.out(`token ${id} is deleted\n`);
    });
  defineRevoke(command.command("revoke"), context);
}

function parseUses(text: string): number {
  if (!/^[1-9]\d{0,6}$/.test(text)) throw new InvalidArgumentError("Write a number from 1 on.");
  return Number(text);
}

function namesOf(context: CliContext, options: CreateOptions): string[] {
  const { role, service, name } = options;
  const wanted =
    { service: "--service NAME", replica: "neither --service nor --name" }[role] ?? "--name NAME";
  const hasName = role === "reader" || role === "operator";
  if ((service !== undefined) !== (role === "service") || (name !== undefined) !== hasName)
    throw new UsageError(`a token of the role ${role} takes ${wanted}`);
  const services = (service ?? []).map((text) => parseServiceArgument(context, options, text));
  return name === undefined
    ? services.map((one) => serviceKey(one.namespace, one.service))
    : [name];
}

async function create(context: CliContext, options: CreateOptions): Promise<void> {
  const { role, uses = 0, ttl, bearer = false } = options;
  const request = {
    role,
    uses,
    bearer,
    names: namesOf(context, options),
    ttlSeconds: (ttl ?? 0) / 1_000,
    addresses: [...controlPlaneAddresses(context, options)],
  };
  const { token, view } = await withApi(context, options, (api) =>
    api.identity.createToken(request),
  );
  if (options.output === "json") return printJson(context, { token, ...view });
  context.terminal.out(`${token}\n`);
  if (view === undefined) return;
  const use =
    { service: "WEIR_JOIN=TOKEN weir agent", replica: "WEIR_JOIN=TOKEN weir server" }[role] ??
    "WEIR_JOIN=TOKEN weir join";
  const how = bearer
    ? "send it as: Authorization: Bearer TOKEN"
    : `${formatCountOf(view.uses, "use")}: ${use}`;
  context.terminal.say(`token ${view.id} is valid for ${leftOf(context, view)}; ${how}`);
}

function leftOf({ clock }: CliContext, { expireTime }: TokenView): string {
  const leftMs = (expireTime?.getTime() ?? 0) - clock.wallMs();
  return formatDuration(leftMs > 600_000 ? Math.round(leftMs / 60_000) * 60_000 : leftMs);
}

function columns(context: CliContext): Column<TokenView>[] {
  return [
    { title: "ID", text: ({ id }) => id },
    { title: "ROLE", text: ({ role }) => role },
    { title: "FOR", text: ({ names }) => names.join(",") },
    { title: "USED", text: ({ bearer, used, uses }) => (bearer ? "bearer" : `${used} of ${uses}`) },
    { title: "VALID FOR", text: (token) => leftOf(context, token) },
    { title: "MADE BY", text: ({ createdBy }) => createdBy },
  ];
}
