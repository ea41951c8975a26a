import type { Command } from "commander";
import type { RevokeResponse, TokenView } from "../../../gen/weir/v1/identity.ts";
import { addClientOptions, type ConnectionOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printJson } from "../output.ts";
import { printable } from "../table.ts";
import { holderOverflowWarning } from "./holders.ts";

interface RevokeOptions extends ConnectionOptions {
  readonly all?: boolean;
  readonly dryRun?: boolean;
}

export function defineRevoke(command: Command, context: CliContext): void {
  addClientOptions(
    command.description(
      "revoke the credentials of a person, service or machine, or all credentials obtained with a token, and delete the tokens that they created",
    ),
  )
    .argument(
      "<name>",
      "what to revoke: an ID from `weir holders`, a token ID, operator/NAME, reader/NAME, replica/ID, service/NAMESPACE/NAME or machine/HOST",
    )
    .option(
      "--all",
      "also delete the token that the revoked identity joined with, and revoke all credentials that stem from the tokens it created",
    )
    .option("--dry-run", "show what would be revoked, without changing anything")
    .action((name: string, options: RevokeOptions) => revoke(context, name, options));
}

async function revoke(context: CliContext, name: string, options: RevokeOptions): Promise<void> {
  const { all = false, dryRun = false } = options;
  const response = await withApi(context, options, ({ identity }) =>
    identity.revoke({ name, all, validateOnly: dryRun }),
  );
  const { ids } = response;
  const done = `${name} ${dryRun ? "would be" : "is"} revoked${ids.length > 0 ? `: ${ids.join(", ")}` : ""}`;
  if (options.output === "json") printJson(context, { revoked: name, ...response, all, dryRun });
  else context.terminal.out(`${printable(done)}\n`);
  const ended = endedLines(response.deletedTokens.map(tokenLine), options);
  for (const line of [...ended, ...restLines(name, response, options), ...warnings(name, response)])
    context.terminal.say(printable(line));
}

function tokenLine({ id, role, names, bearer, uses, used, createdBy }: TokenView): string {
  const left = bearer ? "bearer" : `${uses - used} of ${uses} uses left`;
  return `  token ${id} for ${[role, ...names].join(" ")}, ${left}, made by ${createdBy}`;
}

function endedLines(lines: readonly string[], { dryRun }: RevokeOptions): string[] {
  return lines.length === 0 ? [] : [dryRun ? "and with it:" : "ended with it:", ...lines];
}

function restLines(name: string, { tokens, holders }: RevokeResponse, options: RevokeOptions) {
  const lines = [
    ...tokens.map(tokenLine),
    ...holders.map(({ holder, ids }) => `  holder ${holder}: ${ids.join(", ")}`),
  ];
  if (lines.length === 0) return [];
  if (options.all) return endedLines(lines, options);
  return [
    "warning: the revoked identity joined with or has issued these credentials, and they still work:",
    ...lines,
    `delete a token with \`weir token delete ID\`, or revoke all of these credentials with \`weir token revoke ${name} --all\``,
  ];
}

function warnings(name: string, { ids, replicaIds, unlistedCount }: RevokeResponse): string[] {
  const unknown = `warning: no record shows that ${name} ever joined; compare the name with \`weir holders\`, the audit log, or \`weir whoami\` on that machine`;
  const replica = `the replica ${replicaIds.join(", ")} knows the root's key; replace the root with \`weir ca rotate\`, and add --compromised if it may have been stolen`;
  return [
    ...(ids.length === 0 ? [unknown] : []),
    ...(unlistedCount > 0 ? [holderOverflowWarning(unlistedCount)] : []),
    ...(replicaIds.length > 0 ? [replica] : []),
  ];
}
