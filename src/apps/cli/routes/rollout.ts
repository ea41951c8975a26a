import { type Command, InvalidArgumentError, Option } from "commander";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { RolloutStatus } from "../../../gen/weir/v1/route.ts";
import { parseDuration } from "../../../shared/core/duration-text.ts";
import type { Metadata } from "../../../shared/core/instance.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  namespaceOf,
  parseServiceArgument,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { EXIT, UsageError } from "../exit-code.ts";
import { collectPair } from "../filters.ts";
import { printJson } from "../output.ts";
import { printable } from "../table.ts";
import type { CommandExitStatus } from "../verdict.ts";
import { ReleaseWatch } from "./release-watch.ts";
import { RolloutProgressPrinter, rolloutStatusText, rolloutsTable } from "./rollout-text.ts";

/** The states in which a version has the traffic. */
const LIVE = ["promoted", "adopted"] as const;

/** The states in which a version has lost the traffic. */
const WITHDRAWN = ["aborted", "rolled-back", "replaced"] as const;

interface WaitOptions extends ConnectionOptions {
  readonly wait?: boolean;
  readonly deadline?: number;
  readonly to?: Metadata;
}

interface StartOptions extends WaitOptions {
  readonly to: Metadata;
  readonly steps?: number[];
  readonly stepTime?: number;
  readonly stepTimeout?: number;
  readonly errorIncrease?: number;
  readonly latencyRatio?: number;
  readonly sticky?: string;
}

interface Run {
  readonly context: CliContext;
  readonly verdict: CommandExitStatus;
}

/** Each action's description, followed by the states in which `--wait` succeeds. */
const ACTIONS = {
  pause: [
    "pause a rollout at the current traffic percentage; a failing version is still rolled back",
    "paused",
  ],
  resume: ["resume a paused rollout", ...LIVE],
  promote: ["skip the remaining rollout steps and send all requests to the new version", ...LIVE],
  abort: ["abort a rollout and stop sending requests to the new version", ...WITHDRAWN],
  undo: [
    "send traffic back to the old version, even after the rollout has completed",
    ...WITHDRAWN,
  ],
} as const;

export function defineRollout(
  rollout: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  const run = { context, verdict };
  defineStart(withWait(rollout.command("start")), run);
  withRelease(rollout.command("status"))
    .description("show the rollout status of a service, or list all rollouts")
    .argument("[service]", "service name, or NAMESPACE/NAME")
    .action((text: string | undefined, options: WaitOptions) =>
      withApi(context, options, (api) =>
        text === undefined ? list(context, api, options) : showStatus(run, api, text, options),
      ),
    );
  for (const [action, [description, ...wanted]] of Object.entries(ACTIONS)) {
    withRelease(rollout.command(action))
      .description(description)
      .argument("<service>", "service name, or NAMESPACE/NAME")
      .action((text: string, options: WaitOptions) =>
        withApi(context, options, async (api) => {
          const release = watchOf(context, api, text, options);
          const status = await release.change(action, context.newId(), wanted);
          await report(run, release, options, status, wanted);
        }),
      );
  }
}

async function showStatus(
  run: Run,
  api: ControlPlaneApi,
  text: string,
  options: WaitOptions,
): Promise<void> {
  const { terminal } = run.context;
  const release = watchOf(run.context, api, text, options);
  const first = options.wait && options.to ? await release.begun(terminal) : await release.get();
  if (options.wait && options.to === undefined && first.isOver)
    terminal.say(
      printable(
        `reporting the rollout to ${first.to}, which had already finished; to wait for another version, name it with --to`,
      ),
    );
  if (options.to) expectDeploy(run, release, options, first);
  await report(run, release, options, first, LIVE);
}

function expectDeploy(
  { context }: Run,
  release: ReleaseWatch,
  { wait }: WaitOptions,
  first: RolloutStatus | undefined,
): void {
  const message = wait && first ? release.expectDeploy(first) : undefined;
  if (message !== undefined) context.terminal.say(printable(message));
}

function watchOf(
  context: CliContext,
  api: ControlPlaneApi,
  text: string,
  options: WaitOptions,
): ReleaseWatch {
  const name = { ...parseServiceArgument(context, options, text), to: new Map(options.to) };
  return new ReleaseWatch(api.rollouts, context.clock, name, options.deadline);
}

function defineStart(command: Command, run: Run): void {
  const { context } = run;
  command
    .description(
      "start shifting traffic to a new version in steps, with automatic rollback if errors or latency increase",
    )
    .argument("<service>", "service name, or NAMESPACE/NAME")
    .requiredOption(
      "--to <key=value>",
      "metadata label that identifies instances of the new version; repeatable",
      collectPair,
    )
    .option(
      "--steps <percents>",
      "percentage of requests that the new version receives at each step (default: 1,10,50,100, fitted to the traffic)",
      parseSteps,
    )
    .option(
      "--step-time <duration>",
      "minimum duration of each rollout step (default: 1m)",
      parseTime,
    )
    .option(
      "--step-timeout <duration>",
      "mark a rollout step as stalled if it has neither passed nor failed after this time (default: 10m, and up to 2h on a quiet service)",
      parseTime,
    )
    .option(
      "--error-increase <points>",
      "increase in the error rate, in percentage points, that must cause a rollback (default: 3)",
      parseNumber,
    )
    .option(
      "--latency-ratio <factor>",
      "highest allowed ratio of the new version's latency to the old version's latency (default: 1.5)",
      parseNumber,
    )
    .option(
      "--sticky <key>",
      "keep each user on the same version, identifying users by header:NAME, cookie:NAME, path or ip",
    )
    .action((text: string, options: StartOptions) =>
      withApi(context, options, async (api) => {
        const { to, steps = [], errorIncrease, latencyRatio, sticky = "" } = options;
        const response = await api.rollouts.startRollout({
          ...parseServiceArgument(context, options, text),
          to: new Map(to),
          steps,
          errorIncrease,
          latencyRatio,
          sticky,
          stepTime: durationOf(options.stepTime),
          stepTimeout: durationOf(options.stepTimeout),
          requestId: context.newId(),
        });
        const release = watchOf(context, api, text, options);
        expectDeploy(run, release, options, response.rollout);
        await report(run, release, options, response.rollout, LIVE);
      }),
    );
}

function withRelease(command: Command): Command {
  return withWait(command).option(
    "--to <key=value>",
    "label of the version whose rollout is meant; repeatable (default: the latest rollout)",
    collectPair,
  );
}

function withWait(command: Command): Command {
  const deadline = new Option(
    "--deadline <duration>",
    "maximum time to wait for the rollout; implies --wait (default: no limit)",
  );
  return addClientOptions(command)
    .option(
      "--wait",
      "show progress until the rollout finishes; the exit code is 1 after a rollback and 7 if a step stalls",
    )
    .addOption(deadline.argParser(parseTime).implies({ wait: true }));
}

async function list(
  context: CliContext,
  api: ControlPlaneApi,
  options: WaitOptions,
): Promise<void> {
  if (options.wait) throw new UsageError("--wait needs a service");
  if (options.to) throw new UsageError("--to needs a service");
  const { terminal } = context;
  const { rollouts } = await api.rollouts.listRollouts({
    namespace: namespaceOf(context, options) ?? "",
  });
  if (options.output === "json") printJson(context, { rollouts });
  else if (rollouts.length > 0) terminal.out(rolloutsTable(rollouts, terminal.hasColours));
  else terminal.say("no rollouts; start one with: weir rollout start orders --to version=v2");
}

/** Prints a rollout status, or with `--wait` follows the rollout to its end. @param wanted the successful states */
async function report(
  { context, verdict }: Run,
  release: ReleaseWatch,
  options: WaitOptions,
  first: RolloutStatus | undefined,
  wanted: readonly string[],
): Promise<void> {
  if (first === undefined) throw new MeshError("PROTOCOL_VIOLATION", "the response has no rollout");
  const isJson = options.output === "json";
  let status = first;
  if (options.wait) {
    const progress = new RolloutProgressPrinter(context.terminal, isJson, first.exceptions);
    const end = await release.follow(first, wanted, (one) => progress.show(one));
    ({ status } = end);
    if (end.problem !== "") context.terminal.say(printable(end.problem));
    const hasFailed = status.isOver && !wanted.includes(status.state);
    if (hasFailed || end.problem !== "") verdict.exitCode = hasFailed ? EXIT.failed : EXIT.timeout;
  } else if (!isJson) context.terminal.out(rolloutStatusText(status));
  if (isJson) printJson(context, { rollout: status });
}

function parseSteps(text: string): number[] {
  const steps = text.split(",").map((part) => parseNumber(part.trim().replace(/%$/, "")));
  return steps.at(-1) === 100 ? steps : [...steps, 100];
}

function parseNumber(text: string): number {
  if (/^\d+(\.\d+)?$/.test(text)) return Number(text);
  throw new InvalidArgumentError("Write numbers like 5 or 0.5.");
}

function parseTime(text: string): number {
  const ms = parseDuration(text);
  if (ms !== undefined) return ms;
  throw new InvalidArgumentError("Write a duration with its unit, like 30s or 5m.");
}

function durationOf(ms: number | undefined): { seconds: bigint; nanos: number } | undefined {
  if (ms === undefined) return undefined;
  return { seconds: BigInt(Math.floor(ms / 1_000)), nanos: Math.round(ms % 1_000) * 1e6 };
}
