import type { Command } from "commander";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  namespaceOf,
  parseServiceArgument,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import { RedrawnText } from "../live-text.ts";
import { NO_SERVICES, printJson } from "../output.ts";
import { repeatUntilStopped } from "../until-stopped.ts";
import type { CommandExitStatus } from "../verdict.ts";
import {
  type MeshServiceDetail,
  type MeshServiceStats,
  meshServiceDetail,
  meshServiceStats,
  withRequestRates,
} from "./mesh-rates.ts";
import { serviceDetailTables, serviceStatsTables } from "./stat-table.ts";
import { busiestFirst } from "./traffic-rates.ts";

/** The refresh interval matches the interval at which agents report. */
const REFRESH_MS = 1_000;

/** The failure rate at which a service is listed as troubled. Lower rates are occasional bad requests. */
const TROUBLED_FAILURE_RATE = 0.01;

interface StatOptions extends ConnectionOptions {
  readonly watch?: boolean;
}

type Stat = { readonly services: readonly MeshServiceStats[] } | MeshServiceDetail;

export function defineStat(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  addClientOptions(command)
    .argument(
      "[service]",
      "service to break down by instance, operation and caller, as NAME or NAMESPACE/NAME",
    )
    .option("-w, --watch", "refresh the statistics every second until Ctrl-C")
    .action(async (text: string | undefined, options: StatOptions) => {
      const { terminal } = context;
      const isLive = options.watch === true;
      if (isLive && (options.output === "json" || terminal.size() === undefined)) {
        throw new UsageError("--watch is for tables in a terminal; a program runs it repeatedly");
      }
      await withApi(context, options, async (api) => {
        const ask = () => read(api, context, options, text);
        if (!isLive) {
          print(context, options, await ask());
          return;
        }
        const view = new RedrawnText(terminal);
        verdict.exitCode = await repeatUntilStopped(context, REFRESH_MS, async () => {
          view.show(textOf(await ask(), false) || NO_SERVICES);
        });
      });
    });
}

async function read(
  api: ControlPlaneApi,
  context: CliContext,
  options: StatOptions,
  text: string | undefined,
): Promise<Stat> {
  if (text !== undefined)
    return meshServiceDetail(
      await api.admin.getTraffic(parseServiceArgument(context, options, text)),
    );
  const namespace = namespaceOf(context, options) ?? "";
  const { services } = await api.admin.listTraffic({ namespace });
  return { services: services.map(meshServiceStats).sort(troubledFirst) };
}

function print(context: CliContext, { output }: StatOptions, stat: Stat): void {
  const { terminal } = context;
  const text = textOf(stat, terminal.hasColours);
  if (output === "json") printJson(context, stat);
  else if (text === "") terminal.say(NO_SERVICES);
  else terminal.out(text);
}

/** @returns `""` when there are no services. */
function textOf(stat: Stat, hasColours: boolean): string {
  if (!("services" in stat)) return serviceDetailTables(stat, hasColours);
  return stat.services.length === 0 ? "" : serviceStatsTables(stat.services, hasColours);
}

function troubledFirst(a: MeshServiceStats, b: MeshServiceStats): number {
  return Number(hasTrouble(b)) - Number(hasTrouble(a)) || busiestFirst(a, b);
}

function hasTrouble(service: MeshServiceStats): boolean {
  const { instanceCount, servingCount, successRate } = withRequestRates(service);
  const isDown = instanceCount > 0 && servingCount === 0;
  return isDown || (successRate !== null && 1 - successRate >= TROUBLED_FAILURE_RATE);
}
