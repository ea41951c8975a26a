import type { Command } from "commander";
import { serviceKey } from "../../../shared/core/names.ts";
import type { TappedRequest } from "../../../telemetry/core/tap/tapped-requests.ts";
import { parseServiceArgument } from "../connection.ts";
import type { CliContext } from "../context.ts";
import { UsageError } from "../exit-code.ts";
import { printJsonLine } from "../output.ts";
import { printable, styleForTerminal } from "../table.ts";
import { repeatUntilStopped } from "../until-stopped.ts";
import type { CommandExitStatus } from "../verdict.ts";
import { addAgentOptions, type TapPollOptions, withTapPolling } from "./tap-batches.ts";
import { TapNotices } from "./tap-notices.ts";
import { latencyText } from "./traffic-table.ts";

const POLL_MS = 500;

interface TapOptions extends TapPollOptions {
  readonly failed?: boolean;
}

export function defineTap(command: Command, context: CliContext, verdict: CommandExitStatus): void {
  addAgentOptions(command)
    .argument("<service>", "service name, or NAMESPACE/NAME")
    .option(
      "--failed",
      "show only failed requests: 5xx responses, and requests that the mesh rejected, that got no response or that the client cancelled",
    )
    .action(async (text: string, options: TapOptions) => {
      const { namespace, service } = parseServiceArgument(context, options, text);
      if (service === "") throw new UsageError("name a service: NAME, or NAMESPACE/NAME");
      const target = { namespace, service, onlyFailed: options.failed === true, counts: false };
      const notices = new TapNotices(serviceKey(namespace, service));
      verdict.exitCode = await withTapPolling(context, options, target, (next) =>
        repeatUntilStopped(context, POLL_MS, async () => {
          const batch = await next();
          for (const line of notices.of(batch, context.clock.nowMs()))
            context.terminal.say(printable(line));
          for (const request of batch.requests) print(context, options, request);
        }),
      );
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
  terminal.out(
    `${terminal.hasColours && request.isFailed ? styleForTerminal("red", line) : line}\n`,
  );
}

function inWords(request: TappedRequest): string {
  const { direction, method, path, endpoint, status, durationMs, attempts, flags } = request;
  const tries = attempts > 1 ? [`${attempts} attempts`] : [];
  const notes = [request.grpcCode, outcomeText(request), flags, ...tries]
    .filter(Boolean)
    .join(", ");
  const end = `${endpoint || "-"} ${status || "-"} ${latencyText(durationMs)}`;
  const via = request.agent === undefined ? "" : ` via ${request.agent}`;
  return `${direction.padEnd(3)} ${method} ${path} ${end}${notes && ` (${notes})`}${via}`;
}

function outcomeText({ outcome = "", refusedBy }: TappedRequest): string {
  if (refusedBy !== undefined) return `refused by ${refusedBy}`;
  return outcome === "success" ? "" : outcome.replace("_", " ");
}
