import type { Command } from "commander";
import type { ConnectionChange } from "../../client/connection-loop.ts";
import {
  type CachedService,
  type CacheListener,
  EndpointCache,
} from "../../client/endpoint-cache.ts";
import { type Metadata, NO_METADATA } from "../../shared/core/instance.ts";
import { serviceKey } from "../../shared/core/names.ts";
import {
  accessSettingsOf,
  addClientOptions,
  type ConnectionOptions,
  controlPlaneAddresses,
  namespaceOf,
  parseServiceArgument,
} from "./connection.ts";
import type { CliContext } from "./context.ts";
import { EXIT, UsageError } from "./exit-code.ts";
import { collectPair } from "./filters.ts";
import { createOutageReporter } from "./outage-report.ts";
import { printJsonLine } from "./output.ts";
import { printable, styleForTerminal } from "./table.ts";
import type { CommandExitStatus } from "./verdict.ts";
import { formatEndpointAddress, type WatchEvent, WatchView } from "./watch-view.ts";

interface WatchOptions extends ConnectionOptions {
  readonly all?: boolean;
  readonly label?: Metadata;
}

const SIGNS = { added: "+", changed: "~", removed: "-" } as const;
const COLOURS = { added: "green", changed: "yellow", removed: "red" } as const;

/** Defines `weir watch`. Drains never wait for this command to acknowledge an update. */
export function defineWatch(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  addClientOptions(command)
    .argument("[service]", "service name, or NAMESPACE/NAME")
    .option("--all", "watch all services, or all services in the namespace given by --namespace")
    .option(
      "-l, --label <key=value>",
      "show only instances with this metadata label; repeatable",
      collectPair,
    )
    .action(async (service: string | undefined, options: WatchOptions) => {
      if ((service === undefined) === (options.all !== true)) {
        throw new UsageError("name a service to watch, or --all");
      }
      const signal = await watch(context, options, service);
      verdict.exitCode = signal === "SIGINT" ? EXIT.interrupted : EXIT.ok;
    });
}

/** Runs until SIGINT or SIGTERM. @returns the signal. @throws MeshError when the first connection fails. */
async function watch(
  context: CliContext,
  options: WatchOptions,
  text: string | undefined,
): Promise<string> {
  const { terminal, signals } = context;
  const named = text === undefined ? undefined : parseServiceArgument(context, options, text);
  const services = new EndpointCache(
    named === undefined ? "all" : [serviceKey(named.namespace, named.service)],
    printer(context, options, named?.namespace ?? namespaceOf(context, options)),
  );
  const failure = Promise.withResolvers<never>();
  const report = createOutageReporter(terminal, failure.reject);
  let again = "";
  const onConnection = (news: ConnectionChange): void => {
    if (news.error?.code === "INVALID_ARGUMENT") failure.reject(news.error);
    else report(news);
    if (!news.isConnected) return;
    terminal.say(`${again}watching through replica ${printable(news.replicaId)}`);
    again = "connected again, ";
  };
  const client = await context.client(
    controlPlaneAddresses(context, options),
    accessSettingsOf(context, options),
  );
  const stream = client.watch({ agentId: `watch-${context.newId()}` }, { services, onConnection });
  stream.start();
  try {
    return await Promise.race([signals.stop(), failure.promise]);
  } finally {
    await stream.stop();
  }
}

/** @param namespace the only namespace to print; `undefined` for all */
function printer(
  context: CliContext,
  options: WatchOptions,
  namespace: string | undefined,
): CacheListener {
  const views = new WeakMap<CachedService, WatchView>();
  return (service, update) => {
    if (namespace !== undefined && update.namespace !== namespace) return;
    const view = views.getOrInsertComputed(
      service,
      () => new WatchView(options.label ?? NO_METADATA),
    );
    for (const event of view.apply(service.set.endpoints(), update)) print(context, options, event);
    if (update.kind === "absent" && !update.exists && options.all !== true) {
      context.terminal.say(
        `${printable(service.key)} has no instances yet; waiting for one to register`,
      );
    }
  };
}

function print(context: CliContext, options: WatchOptions, event: WatchEvent): void {
  const { clock, terminal } = context;
  const { kind, namespace, service, endpoint, reason } = event;
  const time = new Date(clock.wallMs()).toISOString();
  if (options.output === "json") {
    const { id, registrationId, state, weight, priority } = endpoint;
    const what = {
      id,
      registrationId,
      address: formatEndpointAddress(endpoint),
      state,
      weight,
      priority,
    };
    printJsonLine(context, { time, event: kind, namespace, service, ...what, reason });
    return;
  }
  const name = `${namespace}/${service} ${endpoint.id}`;
  const line = printable(
    `${SIGNS[kind]} ${time} ${name} ${formatEndpointAddress(endpoint)} ${endpoint.state} (${reason})`,
  );
  terminal.out(`${terminal.hasColours ? styleForTerminal(COLOURS[kind], line) : line}\n`);
}
