import { isIP } from "node:net";
import type { Command } from "commander";
import { maintenanceTargetText } from "../../diagnosis/maintenance-rules.ts";
import { abbreviateList } from "../../diagnosis/rule.ts";
import type { Maintenance, MaintenanceTarget } from "../../gen/weir/v1/maintenance.ts";
import { formatDuration } from "../../shared/core/duration-text.ts";
import { MeshError } from "../../shared/core/mesh-error.ts";
import { msToDuration } from "../../shared/wire/duration.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  parseServiceArgument,
  withApi,
} from "./connection.ts";
import type { CliContext } from "./context.ts";
import { deadlineOption, drainJsonFields, printDrainReport, waitForDrain } from "./drain-wait.ts";
import { EXIT } from "./exit-code.ts";
import { printJson } from "./output.ts";
import { formatTable, printable } from "./table.ts";
import type { CommandExitStatus } from "./verdict.ts";

interface StartOptions extends ConnectionOptions {
  readonly deadline: number;
  readonly reason?: string;
  readonly address?: readonly string[];
  readonly allowEmpty?: boolean;
}

type Word = string | undefined;

export function defineMaintenance(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  const starting = command
    .command("start")
    .description(
      "take a machine or an instance out of service, and print SAFE when it may be stopped",
    );
  withTarget(starting)
    .addOption(deadlineOption())
    .option("--reason <text>", "note for other operators")
    .option(
      "--address <address>",
      "another IP address, host name or network under which the machine's instances register; repeatable",
      (one: string, all: readonly string[] = []) => [...all, one],
    )
    .option("--allow-empty", "succeed even if no registered instance matches")
    .action(async (first: string, second: Word, options: StartOptions) => {
      const isSafe = await start(
        context,
        starting,
        targetOf(context, options, first, second),
        options,
      );
      if (!isSafe) verdict.exitCode = EXIT.timeout;
    });
  withTarget(
    command.command("end").description("return a machine or an instance to service"),
  ).action((first: string, second: Word, options: ConnectionOptions) =>
    end(context, targetOf(context, options, first, second), options),
  );
  addClientOptions(
    command.command("list").description("list the machines and instances that are in maintenance"),
  ).action((options: ConnectionOptions) => list(context, options));
}

function withTarget(command: Command): Command {
  return addClientOptions(command)
    .argument(
      "<machine-or-service>",
      "IP address, host name or network of a machine; or the service of the instance",
    )
    .argument("[instance]", "instance ID, as listed by `weir endpoints`");
}

function targetOf(
  context: CliContext,
  options: ConnectionOptions,
  first: string,
  instanceId: Word,
): MaintenanceTarget {
  if (instanceId === undefined)
    return { machine: first, namespace: "", service: "", instanceId: "" };
  return { machine: "", ...parseServiceArgument(context, options, first), instanceId };
}

/** @returns whether the result is SAFE */
async function start(
  context: CliContext,
  command: Command,
  target: MaintenanceTarget,
  options: StartOptions,
): Promise<boolean> {
  const { reason = "", allowEmpty = false, address = [] } = options;
  const addresses = [...address, ...(await addressesOf(context, target.machine))];
  let record: Maintenance | undefined;
  const report = await withApi(context, options, (api) =>
    waitForDrain(context, command, async (deadlineMs) => {
      const request = { target, addresses, reason, allowEmpty, deadline: msToDuration(deadlineMs) };
      const started = await api.maintenance.startMaintenance(request).catch(explainEmpty);
      record = started.maintenance;
      return started.drain;
    }),
  );
  if (options.output === "json")
    printJson(context, { ...(record && asJson(record)), ...drainJsonFields(report) });
  else {
    context.terminal.say(
      printable(`in maintenance: ${record?.instances.join(", ") || "no instance yet"}`),
    );
    printDrainReport(
      context,
      report,
      options.deadline,
      target.machine === "" ? "instance" : "machine",
    );
  }
  return report.outcome === "safe";
}

/** Most instances register with an IP address, and operators know their machines by name. */
async function addressesOf({ resolveHost }: CliContext, machine: string): Promise<string[]> {
  if (machine === "" || machine.includes("/") || isIP(machine) !== 0) return [];
  // A machine's own name often resolves to a loopback address, which every machine has.
  return (await resolveHost(machine).catch(() => [])).filter((one) => !/^(127\.|::1$)/.test(one));
}

function explainEmpty(error: unknown): never {
  if (!(error instanceof MeshError) || error.code !== "INSTANCE_NOT_FOUND") throw error;
  throw new MeshError(
    error.code,
    `${error.message}; \`weir endpoints SERVICE\` lists addresses and IDs, and --allow-empty covers the instances that register later`,
  );
}

async function end(
  context: CliContext,
  target: MaintenanceTarget,
  options: ConnectionOptions,
): Promise<void> {
  const { maintenance, warnings } = await withApi(context, options, (api) =>
    api.maintenance.endMaintenance({ target }),
  );
  const name = maintenanceTargetText(target);
  if (options.output === "json")
    printJson(context, {
      changed: maintenance !== undefined,
      ...(maintenance && asJson(maintenance)),
      warnings,
    });
  else
    context.terminal.out(
      `${printable(maintenance === undefined ? `${name} was not in maintenance` : `the maintenance of ${name} has ended`)}\n`,
    );
  for (const warning of warnings) context.terminal.say(printable(warning));
}

async function list(context: CliContext, options: ConnectionOptions): Promise<void> {
  const { terminal, clock } = context;
  const { records } = await withApi(context, options, (api) => api.maintenance.listMaintenance({}));
  if (options.output === "json") return printJson(context, { records: records.map(asJson) });
  if (records.length === 0) return terminal.say("nothing is in maintenance");
  const ageOf = ({ startedAt }: Maintenance): string =>
    formatDuration(Math.max(0, clock.wallMs() - Number(startedAt)));
  const columns = [
    { title: "TARGET", text: ({ target }: Maintenance) => maintenanceTargetText(target) },
    { title: "AGE", text: ageOf },
    { title: "INSTANCES", text: ({ instances }: Maintenance) => abbreviateList(instances) },
    { title: "STARTED BY", text: ({ startedBy }: Maintenance) => startedBy },
    { title: "REASON", text: ({ reason }: Maintenance) => reason },
  ];
  terminal.out(formatTable(columns, records, terminal.hasColours));
}

function asJson({ target, startedAt, ...rest }: Maintenance): object {
  const { machine, namespace, service, instanceId: instance } = target ?? {};
  return {
    ...(machine ? { machine } : { namespace, service, instance }),
    ...rest,
    startedAt: startedAt?.toISOString(),
  };
}
