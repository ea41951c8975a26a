import type { Command } from "commander";
import type { ServiceCallers } from "../../../api/callers.ts";
import type { ApiResponse } from "../../../api/control-plane-api.ts";
import { ACCESS_KIND, callerPattern } from "../../../identity/core/access-rules.ts";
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
      const found = await read(context, options, text);
      const rows = found.services.flatMap(({ namespace, service, callers }) =>
        callers.map((caller) => ({ ...caller, service: serviceKey(namespace, service) })),
      );
      if (options.output === "json") printJson(context, found);
      else if (rows.length === 0) terminal.say(NO_CALLERS);
      else terminal.out(formatTable(COLUMNS, rows, terminal.hasColours));
    });
  addClientOptions(access.command("suggest"))
    .description(
      "print Access resources that allow the callers seen so far, in audit (log-only) mode",
    )
    .argument(...SERVICE_ARGUMENT)
    .action(async (text: string | undefined, options: ConnectionOptions) => {
      const { services, observedMs } = await read(context, options, text);
      const resources = services.flatMap((one) => suggestion(one, terminal.say) ?? []);
      if (options.output === "json") printJson(context, { resources });
      else terminal.out(resources.map(asYaml).join("---\n"));
      const advice = `from the traffic of the last ${formatDuration(observedMs)}; apply them, and remove "audit" once \`weir access callers\` audits nothing more`;
      terminal.say(resources.length === 0 ? `nothing to suggest` : advice);
    });
}

async function read(
  context: CliContext,
  options: ConnectionOptions,
  text: string | undefined,
): Promise<ApiResponse<"admin", "listCallers">> {
  const request =
    text === undefined
      ? { namespace: namespaceOf(context, options) ?? "", service: "" }
      : parseServiceArgument(context, options, text);
  return withApi(context, options, (api) => api.admin.listCallers(request));
}

function suggestion(one: ServiceCallers, say: (line: string) => void) {
  const { namespace, service: name, mode, hasRules } = one;
  const key = serviceKey(namespace, name);
  const allowed = one.callers.filter(({ sinceAllowedMs }) => sinceAllowedMs !== undefined);
  const ids = allowed.filter(({ id }) => id !== "");
  if (hasRules) {
    // Suggest no Access resource here: it would replace the existing method and path rules, and allow more calls.
    const missing = ids
      .filter(({ audited }) => audited > 0)
      .map(({ id }) => callerPattern(id, key));
    say(
      `${key} has rules already${missing.length > 0 ? `; they would refuse ${missing.join(", ")}` : ""}`,
    );
    return undefined;
  }
  if (ids.length < allowed.length)
    say(
      `${key} has callers without an identity, which these rules leave out: \`weir access callers ${key}\` lists them`,
    );
  if (ids.length === 0) return undefined;
  const allow = [{ callers: ids.map(({ id }) => callerPattern(id, key)).sort() }];
  return {
    kind: ACCESS_KIND,
    namespace,
    name,
    spec: { ...(mode && { mode }), audit: true, allow },
  };
}

/** Strings are JSON-quoted, so that YAML cannot read them as another type. */
function asYaml({
  kind,
  namespace,
  name,
  spec,
}: NonNullable<ReturnType<typeof suggestion>>): string {
  const quoted = (text: string): string => JSON.stringify(text);
  return [
    `kind: ${kind}`,
    `namespace: ${quoted(namespace)}`,
    `name: ${quoted(name)}`,
    "spec:",
    ...(spec.mode ? [`  mode: ${quoted(spec.mode)}`] : []),
    "  audit: true",
    "  allow:",
    ...spec.allow.map(({ callers }) => `    - callers: [${callers.map(quoted).join(", ")}]`),
    "",
  ].join("\n");
}
