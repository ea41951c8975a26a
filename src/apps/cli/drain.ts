import type { Command } from "commander";
import type { LeaseIdentifier } from "../../client/attach-source.ts";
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
import type { CommandExitStatus } from "./verdict.ts";

interface DrainOptions extends ConnectionOptions {
  readonly deadline: number;
  readonly registrationId?: string;
}

export function defineDrain(
  command: Command,
  context: CliContext,
  verdict: CommandExitStatus,
): void {
  withInstance(command)
    .addOption(deadlineOption())
    .action(async (service: string, instanceId: string, options: DrainOptions) => {
      const lease = leaseOf(context, options, service, instanceId);
      const report = await withApi(context, await withServer(context, options, lease), (api) =>
        waitForDrain(context, command, (deadlineMs) => api.registry.drain({ lease, deadlineMs })),
      );
      if (options.output === "json")
        printJson(context, { ...instanceJsonFields(lease), ...drainJsonFields(report) });
      else printDrainReport(context, report, options.deadline, "instance");
      if (report.outcome === "deadline") verdict.exitCode = EXIT.timeout;
    });
}

export function defineUndrain(command: Command, context: CliContext): void {
  withInstance(command).action(
    async (service: string, instanceId: string, options: DrainOptions) => {
      const lease = leaseOf(context, options, service, instanceId);
      const response = await withApi(context, await withServer(context, options, lease), (api) =>
        api.registry.undrain({ lease }),
      );
      const operatorRevision = Number(response.operatorRevision);
      if (options.output === "json")
        printJson(context, { ...instanceJsonFields(lease), operatorRevision });
      else
        context.terminal.out(
          `${lease.namespace}/${lease.service} ${instanceId} receives requests again\n`,
        );
    },
  );
}

/** `weir evict SERVICE INSTANCE`: removes an instance at once, even while expiry is frozen. */
export function defineEvict(command: Command, context: CliContext): void {
  withInstance(command).action(async (text: string, instanceId: string, options: DrainOptions) => {
    const lease = leaseOf(context, options, text, instanceId);
    const { registrationId } = await withApi(context, options, (api) => api.admin.evict({ lease }));
    const { namespace, service } = lease;
    if (options.output === "json")
      printJson(context, { ...instanceJsonFields(lease), registrationId });
    else
      context.terminal.out(`evicted ${namespace}/${service} ${instanceId} (${registrationId})\n`);
  });
}

function withInstance(command: Command): Command {
  return addClientOptions(command)
    .argument("<service>", "service name, or NAMESPACE/NAME")
    .argument("<instance>", "instance ID, as listed by `weir endpoints`")
    .option(
      "--registration-id <id>",
      "act only if the instance still has this registration ID, so that a restarted instance is not affected",
    );
}

/** Without `--server`, asks the agents on this machine which control plane the instance is registered with. */
async function withServer(
  context: CliContext,
  options: DrainOptions,
  lease: LeaseIdentifier,
): Promise<DrainOptions> {
  if (options.server !== undefined) return options;
  const { serverOfInstance } = await import("./local-agents.ts");
  const server = await serverOfInstance(
    context,
    options,
    `${lease.namespace}/${lease.service}/${lease.instanceId}`,
  );
  return server === undefined ? options : { ...options, server: [server] };
}

function leaseOf(
  context: CliContext,
  options: ConnectionOptions & { readonly registrationId?: string },
  text: string,
  instanceId: string,
): LeaseIdentifier {
  const { namespace, service } = parseServiceArgument(context, options, text);
  return { namespace, service, instanceId, registrationId: options.registrationId ?? "" };
}

function instanceJsonFields({ namespace, service, instanceId }: LeaseIdentifier): object {
  return { namespace, service, instance: instanceId };
}
