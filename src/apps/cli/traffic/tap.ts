import type { Command } from "commander";
import { z } from "zod";
import { counted } from "../../../core/model/counted.ts";
import { serviceKey } from "../../../core/model/names.ts";
import type { TappedRequest, TappedRequests } from "../../../ports/tapped-requests.ts";
import { askAgent, DEFAULT_AGENT, withAgent } from "../ask-agent.ts";
import { type ConnectionOptions, serviceOf, withConnection } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { printJsonLine } from "../output.ts";
import { printable, styled } from "../table.ts";
import { untilStopped } from "../until-stopped.ts";
import type { Verdict } from "../verdict.ts";
import { latencyText } from "./traffic-table.ts";

const POLL_MS = 500;

interface TapOptions extends ConnectionOptions {
  readonly agent?: string;
  readonly failed?: boolean;
}

const PAGE: z.ZodType<TappedRequests> = z.object({
  sequence: z.number(),
  leftOut: z.number(),
  requests: z.array(
    z.object({
      atMs: z.number(),
      direction: z.enum(["in", "out"]),
      method: z.string(),
      path: z.string(),
      endpoint: z.string(),
      status: z.number(),
      durationMs: z.number(),
      attempts: z.number(),
      flags: z.string(),
      isFailed: z.boolean(),
    }),
  ),
});

/** `weir tap SERVICE`: prints requests as they pass an agent. */
export function defineTap(command: Command, context: CliContext, verdict: Verdict): void {
  withAgent(withConnection(command), `the agent's admin port (default ${DEFAULT_AGENT})`)
    .argument("<service>", "its name, or NAMESPACE/NAME")
    .option("--failed", "only requests that failed: a 5xx status, or no response")
    .action(async (text: string, options: TapOptions) => {
      const { agent = DEFAULT_AGENT, failed } = options;
      const { namespace, service } = serviceOf(context, options, text);
      const key = serviceKey(namespace, service);
      const query = new URLSearchParams({ service: key, ...(failed && { failed: "" }) });
      verdict.exitCode = await untilStopped(context, POLL_MS, async () => {
        const page = await askAgent(context, options, agent, `/tap?${query}`, PAGE);
        if (!query.has("after")) {
          context.terminal.say(`requests to ${key} that pass the agent at ${agent}:`);
        }
        query.set("after", String(page.sequence));
        for (const request of page.requests) print(context, options, request);
        if (page.leftOut > 0) {
          context.terminal.say(
            `${counted(page.leftOut, "more request")} came too fast to be shown`,
          );
        }
      });
    });
}

function print(context: CliContext, { output }: TapOptions, request: TappedRequest): void {
  const { terminal } = context;
  const { atMs, ...about } = request;
  const time = new Date(atMs).toISOString();
  if (output === "json") {
    printJsonLine(context, { time, ...about });
    return;
  }
  const line = printable(`${time} ${inWords(request)}`);
  terminal.out(`${terminal.hasColours && request.isFailed ? styled("red", line) : line}\n`);
}

function inWords(request: TappedRequest): string {
  const { direction, method, path, endpoint, status, durationMs, attempts, flags } = request;
  const tries = attempts > 1 ? [`${attempts} attempts`] : [];
  const notes = [flags, ...tries].filter((note) => note !== "").join(", ");
  const end = `${endpoint || "-"} ${status || "-"} ${latencyText(durationMs)}`;
  return `${direction.padEnd(3)} ${method} ${path} ${end}${notes && ` (${notes})`}`;
}
