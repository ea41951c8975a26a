import { type Command, InvalidArgumentError } from "commander";
import { parseDuration } from "../../../shared/core/duration-text.ts";
import { NO_METADATA } from "../../../shared/core/instance.ts";
import {
  accessSettingsOf,
  addClientOptions,
  type ConnectionOptions,
  controlPlaneAddresses,
  parseServiceArgument,
  withApi,
} from "../connection.ts";
import type { CliContext } from "../context.ts";
import { EXIT } from "../exit-code.ts";
import { printable } from "../table.ts";
import type { CommandExitStatus } from "../verdict.ts";
import type { CallStatus, MethodCall } from "./method-caller.ts";

/** The size limit for the JSON form of a request. It is far above the 4 MiB that gRPC servers accept by default. */
const MAX_MESSAGE_MIB = 64;

type Header = readonly [name: string, value: string];

interface CallOptions extends ConnectionOptions {
  readonly header?: readonly Header[];
  readonly proto?: readonly string[];
  readonly timeout?: number;
}

/** Exit codes by gRPC status, matching those of the equivalent control plane errors. */
const EXITS: Readonly<Record<string, number>> = {
  OK: EXIT.ok,
  INVALID_ARGUMENT: EXIT.usage,
  NOT_FOUND: EXIT.notFound,
  UNAVAILABLE: EXIT.unreachable,
  PERMISSION_DENIED: EXIT.denied,
  UNAUTHENTICATED: EXIT.denied,
  ABORTED: EXIT.conflict,
  ALREADY_EXISTS: EXIT.conflict,
  DEADLINE_EXCEEDED: EXIT.timeout,
};

export function defineCall(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  addClientOptions(command)
    .argument("<service>", "service name, or NAMESPACE/NAME")
    .argument(
      "<method>",
      "gRPC method to call, for example Get, OrderService/Get or orders.v1.OrderService/Get",
    )
    .argument(
      "[json]",
      "request message as JSON, or - to read the message from standard input",
      "{}",
    )
    .option(
      "-H, --header <name:value>",
      "gRPC metadata to send with the call; repeatable",
      collectHeader,
    )
    .option("--timeout <duration>", "deadline of the call (default: none)", parseTimeout)
    .option(
      "--proto <file>",
      "protobuf file that describes the service, if the service has no reflection; repeatable",
      (file: string, former: readonly string[] = []) => [...former, file],
    )
    .action(async (text: string, method: string, json: string, options: CallOptions) => {
      const { namespace, service } = parseServiceArgument(context, options, text);
      // Fails early, with the same errors as other commands, if the server or the service does not exist.
      await withApi(context, options, (api) =>
        api.registry.listInstances({ namespace, service, metadata: NO_METADATA }),
      );
      const end = await callOnce(
        context,
        options,
        { namespace, service },
        {
          method,
          message: json === "-" ? await context.readText("/dev/stdin", MAX_MESSAGE_MIB) : json,
          protoFiles: options.proto ?? [],
          metadata: options.header ?? [],
          timeoutMs: options.timeout,
        },
      );
      verdict.exitCode = end === undefined ? EXIT.interrupted : (EXITS[end.status] ?? EXIT.failed);
      if (end === undefined || end.status === "OK") return;
      context.terminal.say(printable(`weir: ${end.message} (${end.status})`));
    });
}

/** @returns `undefined` if a signal interrupted the call. */
async function callOnce(
  context: CliContext,
  options: CallOptions,
  service: { readonly namespace: string; readonly service: string },
  call: Omit<MethodCall, "signal">,
): Promise<CallStatus | undefined> {
  const stopping = new AbortController();
  void context.signals.stop().then(() => stopping.abort());
  const { signal } = stopping;
  const indent = options.output === "json" ? undefined : 2;
  const access = accessSettingsOf(context, options);
  const caller = await context.openMethods(
    controlPlaneAddresses(context, options),
    access,
    service,
  );
  try {
    const end = await caller.call({ ...call, signal }, (answer) =>
      context.terminal.out(`${JSON.stringify(answer, undefined, indent)}\n`),
    );
    return signal.aborted ? undefined : end;
  } finally {
    await caller.close();
  }
}

/** Parses `NAME: VALUE` as curl does. */
function collectHeader(text: string, former: readonly Header[] = []): readonly Header[] {
  const [, name, value] = /^([^:\s]+):\s*(.*)$/s.exec(text) ?? [];
  if (name === undefined || value === undefined) {
    throw new InvalidArgumentError('Write it as "NAME: VALUE", for example "tenant: shop".');
  }
  return [...former, [name, value]];
}

function parseTimeout(text: string): number {
  const ms = parseDuration(text);
  if (!ms) throw new InvalidArgumentError("Write a duration with its unit, like 500ms.");
  return ms;
}
