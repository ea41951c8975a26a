import type { Command } from "commander";
import type { ServiceCallers } from "../../../api/callers.ts";
import { formatDuration } from "../../../shared/core/duration-text.ts";
import { serviceKey } from "../../../shared/core/names.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  namespaceOf,
  parseServiceArgument,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printJson } from "../output.ts";
import { type Column, formatTable } from "../table.ts";
import { listCallersWithMethods, suggestAccess, suggestionAsYaml } from "./suggestions.ts";

const SERVICE_ARGUMENT = [
  "[service]",
  "service name, or NAMESPACE/NAME (default: all services)",
] as const;

const NO_CALLERS =
  "no callers were seen; they are counted by the inbound ports of agents that have joined";

type Row = ServiceCallers["callers"][number] & { readonly service: string };

const COLUMNS: readonly Column<Row>[] = [
  { title: "SERVICE", text: ({ service }) => service },
  { title: "CALLER", text: ({ id, address }) => id || `no identity, ${address || "others"}` },
  { title: "ALLOWED", text: ({ allowed }) => String(allowed), isNumeric: true },
  { title: "REFUSED", text: ({ refused }) => String(refused), isNumeric: true },
  { title: "AUDITED", text: ({ audited }) => String(audited), isNumeric: true },
  { title: "LAST SEEN", text: ({ sinceSeenMs }) => formatDuration(sinceSeenMs), isNumeric: true },
];

export function defineAccess(access: Command, context: CliContext): void {
  const { terminal } = context;
  addClientOptions(access.command("callers"))
    .description(
      "list the callers of each service, with counts of allowed, refused and audited requests",
    )
    .argument(...SERVICE_ARGUMENT)
    .action(async (text: string | undefined, options: ConnectionOptions) => {
      const found = await withApi(context, options, (api) =>
        api.admin.listCallers(requestOf(context, options, text)),
      );
      const rows = found.services.flatMap(({ namespace, service, callers }) =>
        callers.map((caller) => ({ ...caller, service: serviceKey(namespace, service) })),
      );
      if (options.output === "json") printJson(context, found);
      else if (rows.length === 0) terminal.say(NO_CALLERS);
      else terminal.out(formatTable(COLUMNS, rows, terminal.hasColours));
    });
  addClientOptions(access.command("suggest"))
    .description("print Access resources that allow the callers and gRPC methods seen so far")
    .argument(...SERVICE_ARGUMENT)
    .action(async (text: string | undefined, options: ConnectionOptions) => {
      const { services, observedMs } = await withApi(context, options, (api) =>
        listCallersWithMethods(api, requestOf(context, options, text)),
      );
      const resources = services.flatMap((one) => suggestAccess(one, terminal.say) ?? []);
      if (options.output === "json") printJson(context, { resources });
      else terminal.out(resources.map(suggestionAsYaml).join("---\n"));
      const next = resources.some(({ spec }) => spec.audit)
        ? 'apply them, and remove "audit" once `weir access callers` audits nothing more'
        : "review and apply them";
      const advice = `from the traffic of the last ${formatDuration(observedMs)}; ${next}`;
      terminal.say(resources.length === 0 ? `nothing to suggest` : advice);
    });
}

function requestOf(
  context: CliContext,
  options: ConnectionOptions,
  text: string | undefined,
): { readonly namespace: string; readonly service: string } {
  return text === undefined
    ? { namespace: namespaceOf(context, options) ?? "", service: "" }
    : parseServiceArgument(context, options, text);
}
