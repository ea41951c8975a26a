import type { Command } from "commander";
import {
  addClientOptions,
  type ConnectionOptions,
  parseServiceArgument,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { EXIT } from "../exit-code.ts";
import { printJson } from "../output.ts";
import { printable } from "../table.ts";
import type { CommandExitStatus } from "../verdict.ts";

interface CanOptions extends ConnectionOptions {
  readonly as?: string;
}

export function defineCanCommand(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  addClientOptions(command)
    .argument(
      "<verb>",
      "action to check: watch, list, inspect, tap, register, deregister, drain, policy, admin or identity",
    )
    .argument(
      "[target]",
      "target of the action: SERVICE, NAMESPACE/SERVICE or NAMESPACE/* (default: all services)",
    )
    .option(
      "--as <identity>",
      "check the permissions of another identity, such as service/shop/orders or reader/ci",
    )
    .action(async (verb: string, text: string | undefined, options: CanOptions) => {
      const isAll = (text ?? "*") === "*" && options.namespace === undefined;
      const { namespace, service } = parseServiceArgument(
        context,
        options,
        isAll ? "*/*" : (text ?? "*"),
      );
      const target = isAll ? "*" : `${namespace}/${service}`;
      const question = { verb, target, identity: options.as ?? "" };
      const answer = await withApi(context, options, (api) => api.rights.getVerdict(question));
      const { allowed, identity, reason } = answer;
      const line = allowed
        ? `yes: ${identity} has the right ${verb} on ${target}, by ${reason}`
        : `no: ${reason}`;
      if (options.output === "json") printJson(context, { verb, target, ...answer });
      else context.terminal.out(`${printable(line)}\n`);
      if (!allowed) verdict.exitCode = EXIT.denied;
    });
}
