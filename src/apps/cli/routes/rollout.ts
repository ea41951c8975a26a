import { type Command, InvalidArgumentError, Option } from "commander";
import type { ControlPlaneApi } from "../../../api/control-plane-api.ts";
import type { RolloutStatus } from "../../../gen/weir/v1/route.ts";
import { parseDuration } from "../../../shared/core/duration-text.ts";
import type { Metadata } from "../../../shared/core/instance.ts";
import { MeshError } from "../../../shared/core/mesh-error.ts";
import { pause } from "../../../shared/timing/pause.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  namespaceOf,
  parseServiceArgument,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { EXIT, exitCodeOf, UsageError } from "../exit-code.ts";
import { collectPair } from "../filters.ts";
import { printJson } from "../output.ts";
import type { CommandExitStatus } from "../verdict.ts";
import { RolloutProgressPrinter, rolloutStatusText, rolloutsTable } from "./rollout-text.ts";

const POLL_MS = 1_000;

/**
 * The longest control plane outage to wait through; a restart or leader election takes less. The rollout continues
 * regardless.
 */
const MAX_OUTAGE_MS = 120_000;

/**
 * How long to wait for the last change to reach all agents. Exceeds the 30 s for which a disconnected agent still
 * counts.
 */
const MAX_DELIVERY_MS = 60_000;

interface WaitOptions extends ConnectionOptions {
  readonly wait?: boolean;
  readonly deadline?: number;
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
  resume: ["resume a paused rollout", "promoted"],
  promote: [
    "skip the remaining rollout steps and send all requests to the new version",
    "promoted",
    "adopted",
  ],
  abort: ["abort a rollout and stop sending requests to the new version", "aborted", "rolled-back"],
  undo: [
    "send traffic back to the old version, even after the rollout has completed",
    "aborted",
    "rolled-back",
  ],
} as const;

export function defineRollout(
  rollout: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  const run = { context, verdict };
  defineStart(withWait(rollout.command("start")), run);
  withWait(rollout.command("status"))
    .description("show the rollout status of a service, or list all rollouts")
    .argument("[service]", "service name, or NAMESPACE/NAME")
    .action((text: string | undefined, options: WaitOptions) =>
      withApi(context, options, async (api) => {
        if (text === undefined) return list(context, api, options);
        const response = await api.rollouts.getRollout(
          parseServiceArgument(context, options, text),
        );
        return report(run, api, options, response.rollout, ["promoted", "adopted"]);
      }),
    );
  for (const [action, [description, ...wanted]] of Object.entries(ACTIONS)) {
    withWait(rollout.command(action))
      .description(description)
      .argument("<service>", "service name, or NAMESPACE/NAME")
      .action((text: string, options: WaitOptions) =>
        withApi(context, options, async (api) => {
          const request = {
            ...parseServiceArgument(context, options, text),
            action,
            requestId: context.newId(),
          };
          await report(
            run,
            api,
            options,
            (await api.rollouts.changeRollout(request)).rollout,
            wanted,
          );
        }),
      );
  }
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
      "percentage of requests that the new version receives at each step (default: 1,10,50,100)",
      parseSteps,
    )
    .option(
      "--step-time <duration>",
      "minimum duration of each rollout step (default: 1m)",
      parseTime,
    )
    .option(
      "--step-timeout <duration>",
      "mark a rollout step as stalled if it has neither passed nor failed after this time (default: 10m)",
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
        await report(run, api, options, response.rollout, ["promoted"]);
      }),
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
  api: ControlPlaneApi,
  options: WaitOptions,
  first: RolloutStatus | undefined,
  wanted: readonly string[],
): Promise<void> {
  if (first === undefined) throw new MeshError("PROTOCOL_VIOLATION", "the response has no rollout");
  const isJson = options.output === "json";
  let status = first;
  if (options.wait) {
    const progress = new RolloutProgressPrinter(context.terminal, isJson);
    const end = await follow(context, api, first, { ...options, wanted, progress });
    ({ status } = end);
    if (end.problem !== "") context.terminal.say(end.problem);
    const hasFailed = status.isOver && !wanted.includes(status.state);
    if (hasFailed || end.problem !== "") verdict.exitCode = hasFailed ? EXIT.failed : EXIT.timeout;
  } else if (!isJson) context.terminal.out(rolloutStatusText(status));
  if (isJson) printJson(context, { rollout: status });
}

/** Polls the rollout until it ends. @returns the last status, and in `problem` why polling stopped early, or `""` */
async function follow(
  { clock }: CliContext,
  api: ControlPlaneApi,
  first: RolloutStatus,
  options: WaitOptions & {
    readonly wanted: readonly string[];
    readonly progress: RolloutProgressPrinter;
  },
): Promise<{ status: RolloutStatus; problem: string }> {
  let endMs = clock.nowMs() + (options.deadline ?? Number.POSITIVE_INFINITY);
  for (;;) {
    const status = await nextStatus(clock, api, first);
    options.progress.show(status);
    const hasEnded = status.isOver || options.wanted.includes(status.state);
    if (hasEnded && status.waitsFor.length === 0) return { status, problem: "" };
    if (hasEnded) endMs = Math.min(endMs, clock.nowMs() + MAX_DELIVERY_MS);
    if (status.isStalled || clock.nowMs() >= endMs)
      return {
        status,
        problem: hasEnded ? "not every agent has the last change" : whyLeft(status),
      };
    await pause(clock, POLL_MS);
  }
}

function whyLeft({ namespace, service, isStalled }: RolloutStatus): string {
  const why = isStalled ? "the step is stalled" : "the deadline has passed";
  return `${why}; the rollout goes on until \`weir rollout abort ${namespace}/${service}\` or a verdict`;
}

/** Fetches the rollout status. Retries during an outage, and while the replica's status is older than `first`. */
async function nextStatus(
  clock: CliContext["clock"],
  api: ControlPlaneApi,
  first: RolloutStatus,
): Promise<RolloutStatus> {
  const { namespace, service, startedAtMs, changedAtMs } = first;
  const sinceMs = clock.nowMs();
  for (; ; await pause(clock, POLL_MS)) {
    const waitedMs = clock.nowMs() - sinceMs;
    const response = await api.rollouts
      .getRollout({ namespace, service })
      .catch((error: unknown) => {
        const exit = exitCodeOf(error);
        const isOutage = exit === EXIT.unreachable || exit === EXIT.timeout;
        if (waitedMs < (isOutage ? MAX_OUTAGE_MS : 3 * POLL_MS)) return undefined;
        throw error;
      });
    const status = response?.rollout;
    if (status === undefined) continue;
    const isStale = status.changedAtMs < changedAtMs && waitedMs < 3 * POLL_MS;
    if (isStale) continue;
    if (status.startedAtMs === startedAtMs) return status;
    throw new MeshError(
      "ROLLOUT_CONFLICT",
      `another rollout, to ${status.to}, has taken the place of this one`,
    );
  }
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
