import type { Command } from "commander";
import type { WeightChange } from "../../api/weight-service.ts";
import type { SetWeightResponse } from "../../gen/weir/v1/weight.ts";
import { formatCountOf } from "../../shared/core/counted.ts";
import type { Metadata } from "../../shared/core/instance.ts";
import { quoteUntrusted } from "../../shared/core/text.ts";
import { MAX_WEIGHT } from "../../shared/core/validate-instance.ts";
import {
  addClientOptions,
  type ConnectionOptions,
  parseServiceArgument,
  withApi,
} from "./connection.ts";
import type { CliContext } from "./context.ts";
import { UsageError } from "./exit-code.ts";
import { collectPair, formatPairs } from "./filters.ts";
import { printJson } from "./output.ts";
import { printable } from "./table.ts";

type Word = string | undefined;

interface WeightOptions extends ConnectionOptions {
  readonly label?: Metadata;
  readonly reset?: boolean;
}

export function defineWeight(command: Command, context: CliContext): void {
  addClientOptions(command)
    .argument("<service>", "service name, or NAMESPACE/NAME")
    .argument("[instance]", "instance ID; omit when using --label")
    .argument(
      "[weight]",
      `relative share of requests, from 0 to ${MAX_WEIGHT}; omit when using --reset`,
    )
    .option(
      "--label <key=value>",
      "select all current and future instances with this metadata label; repeatable",
      collectPair,
    )
    .option("--reset", "remove the weight override for the given instance or labels")
    .action(async (text: string, first: Word, second: Word, options: WeightOptions) => {
      const words = [first, second].filter((word) => word !== undefined);
      const change = {
        ...parseServiceArgument(context, options, text),
        ...selectionOf(words, options),
      };
      const result = await withApi(context, options, (api) => api.weights.setWeight(change));
      if (options.output === "json") printJson(context, asJson(change, result));
      else context.terminal.out(`${printable(asText(change, result))}\n`);
      for (const warning of result.warnings) context.terminal.say(printable(warning));
    });
}

function selectionOf(words: string[], { label, reset = false }: WeightOptions) {
  if (words.length !== Number(label === undefined) + Number(!reset)) {
    throw new UsageError(
      "give an instance or --label, and a weight or --reset: `weir weight orders orders-1 50`, `weir weight orders --label version=v2 --reset`",
    );
  }
  const instanceId = label === undefined ? (words[0] ?? "") : "";
  const weight = reset ? undefined : weightFrom(words.at(-1) ?? "");
  return { instanceId, labels: label ?? new Map(), weight };
}

function weightFrom(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= MAX_WEIGHT) return Number(text);
  throw new UsageError(
    `${quoteUntrusted(text)} is not a weight: write a whole number of 0..${MAX_WEIGHT}`,
  );
}

function asJson(
  { namespace, service, instanceId, labels, weight }: WeightChange,
  result: SetWeightResponse,
): object {
  const selection = { instance: instanceId, labels: Object.fromEntries(labels) };
  const revision = Number(result.revision);
  return { namespace, service, ...selection, weight: weight ?? null, ...result, revision };
}

function asText(change: WeightChange, { changed, instanceCount }: SetWeightResponse): string {
  const { namespace, service, instanceId, labels, weight } = change;
  const selection =
    instanceId || `${formatPairs(labels)} (${formatCountOf(instanceCount, "instance")} now)`;
  const subject = `${namespace}/${service} ${selection}`;
  if (weight !== undefined) return `${subject}: weight ${weight}`;
  return `${subject}: ${changed ? "the weight is reset" : "no weight was set"}`;
}
