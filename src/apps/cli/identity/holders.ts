import type { Command } from "commander";
import type { HolderView } from "../../../gen/weir/v1/identity.ts";
import { formatCountOf } from "../../../shared/core/counted.ts";
import { parseSpiffeId } from "../../../shared/core/spiffe-id.ts";
import { addClientOptions, type ConnectionOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printJson } from "../output.ts";
import { type Column, formatTable } from "../table.ts";

export function defineHolders(command: Command, context: CliContext): void {
  addClientOptions(command).action(async (options: ConnectionOptions) => {
    const { terminal } = context;
    const listed = await withApi(context, options, (api) => api.identity.listHolders({}));
    if (options.output === "json") return printJson(context, listed);
    terminal.out(formatTable(COLUMNS, listed.holders, terminal.hasColours));
    if (listed.unlistedCount > 0) terminal.say(holderOverflowWarning(listed.unlistedCount));
  });
}

export function holderOverflowWarning(count: number): string {
  return `warning: the list of holders lacks room for the oldest ${formatCountOf(count, "join")}; the audit log has them`;
}

/** Formats a SPIFFE id as `role/name`, the form that `weir token revoke` accepts. */
function nameOf(id: string): string {
  const name = parseSpiffeId(id);
  return name === undefined ? id : `${name.role}/${name.name}`;
}

const COLUMNS: Column<HolderView>[] = [
  { title: "NAME", text: ({ ids }) => ids.map(nameOf).join(",") },
  { title: "MACHINE", text: ({ machine }) => machine || "-" },
  {
    title: "SINCE",
    text: ({ joinTime }) => joinTime?.toISOString().replace(/\.\d+Z$/, "Z") ?? "-",
  },
  { title: "HOLDER (TOKEN.KEY)", text: ({ holder }) => holder },
  { title: "TOKEN MADE BY", text: ({ createdBy }) => nameOf(createdBy) || "-" },
];
