import { Argument, type Command } from "commander";
import { formatCountOf } from "../../../shared/core/counted.ts";
import { SECURITY_MODES, type SecurityMode } from "../../../shared/core/trust.ts";
import { type BypassReport, findBypasses, formatBypasses, WHOLE_MESH } from "../access/bypasses.ts";
import { findStrictModeBlockers } from "../access/strict-obstacles.ts";
import { addClientOptions, type ConnectionOptions, withApi } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { EXIT } from "../exit-code.ts";
import { printJson } from "../output.ts";
import { unidentifiedCalls } from "../rights/unidentified-calls.ts";
import { printable } from "../table.ts";
import type { CommandExitStatus } from "../verdict.ts";
import { parseLifetimeMs } from "./ca-options.ts";

type SecurityOptions = ConnectionOptions & { readonly force?: boolean; readonly since?: number };

export function defineSecurity(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  addClientOptions(command)
    .addArgument(
      new Argument("[mode]", "security mode to set; omit to show the current mode").choices(
        SECURITY_MODES,
      ),
    )
    .option(
      "--since <duration>",
      "how far back to look for unauthenticated callers (default: 10m)",
      parseLifetimeMs,
    )
    .option("--force", "switch to strict mode even if unauthenticated callers were seen recently")
    .action(async (wanted: SecurityMode | undefined, options: SecurityOptions) => {
      const { trust } = await withApi(context, options, (api) => api.identity.getAuthority({}));
      const isAsked = trust?.mode === "permissive" && wanted !== "permissive";
      const obstacles = isAsked ? await obstaclesOf(context, options) : [];
      const isHeld = wanted === "strict" && obstacles.length > 0 && !options.force;
      const mode = isHeld || wanted === undefined ? trust?.mode : wanted;
      if (wanted !== undefined && !isHeld)
        await withApi(context, options, (api) => api.identity.setMode({ mode: wanted }));
      const found = await withApi(context, options, (api) =>
        findBypasses(context, api, mode === undefined ? [] : [WHOLE_MESH]),
      );
      print(context, options, { mode, obstacles, ...found });
      if (found.bypasses.length > 0) verdict.exitCode = EXIT.failed;
      if (!isHeld) return;
      context.terminal.say(
        "weir: the mode was not changed: fix the listed problems first, or add --force; to ignore earlier calls of callers that have just joined, use a shorter --since",
      );
      verdict.exitCode = EXIT.failed;
    });
}

interface Obstacles {
  /** One message for each working caller that strict mode would reject, and for each check that could not run. */
  readonly obstacles: readonly string[];
}

function print(
  context: CliContext,
  { output }: ConnectionOptions,
  result: Obstacles & BypassReport & { readonly mode: string | undefined },
): void {
  const { mode, obstacles } = result;
  const list = obstacles.map((text) => `  ${printable(text)}\n`).join("");
  const state =
    result.bypasses.length > 0
      ? `the mode is ${mode}, but callers that are refused may still get in:`
      : `the mesh is ${mode}`;
  if (output === "json") printJson(context, result);
  else
    context.terminal.out(
      `${list && `in the way of strict:\n${list}`}${state}\n${formatBypasses(result)}`,
    );
}

async function obstaclesOf(context: CliContext, options: SecurityOptions): Promise<string[]> {
  const { since: withinMs = 600_000 } = options;
  const [{ calls, failures }, between] = await Promise.all([
    unidentifiedCalls(context, options, Math.ceil(withinMs / 1_000)),
    withApi(context, options, (api) => findStrictModeBlockers(api, withinMs)),
  ]);
  const direct = calls.map(
    ({ caller, host, verb, target, count, secondsAgo, replicaId }) =>
      `${caller} at ${host} used ${verb} on ${target} at replica ${replicaId} (${formatCountOf(count, "call")}, last ${secondsAgo} s ago): give it an identity, or a grant in Rights`,
  );
  return [...between.map(({ text }) => text), ...direct, ...failures];
}
