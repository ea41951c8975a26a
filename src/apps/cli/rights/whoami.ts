import type { Command } from "commander";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import { addClientOptions, type ConnectionOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printJson } from "../output.ts";
import { printable } from "../table.ts";

export function defineWhoami(command: Command, context: CliContext): void {
  addClientOptions(command).action(async (options: ConnectionOptions) => {
    const caller = await withApi(context, options, (api) => api.rights.getCaller({}));
    if (options.output === "json") return printJson(context, caller);
    for (const [title, lines] of rowsOf(caller)) {
      for (const [i, line] of lines.entries())
        context.terminal.out(`${(i === 0 ? title : "").padEnd(11)}${printable(line)}\n`);
    }
  });
}

function rowsOf(
  caller: Awaited<ReturnType<ControlPlaneApi["rights"]["getCaller"]>>,
): [string, string[]][] {
  const { identity, role, holder, mode, rights, quotas, addresses } = caller;
  const may = rights.map(({ right, rule }) => `${right} (${rule})`);
  return [
    ["identity", [identity]],
    ["role", [role || "none"]],
    ["holder", holder ? [holder] : []],
    ["mode", [mode || "no identities: `weir init` has not run"]],
    [
      "rights",
      may.length > 0
        ? may
        : [
            "none: name the folder of your identity with --identity, or join with a token of `weir token create`",
          ],
    ],
    ["addresses", addresses.length > 0 ? [addresses.join(", ")] : []],
    [
      "quotas",
      quotas.map(
        ({ name, limit, used }) => `${name}: ${used === undefined ? "" : `${used} of `}${limit}`,
      ),
    ],
  ];
}
