import type { Command } from "commander";
import { type ConnectionOptions, withApi } from "./connection.ts";
import type { CliContext } from "./context.ts";
import { leaseOf, withInstance } from "./drain.ts";
import { printJson } from "./output.ts";

interface EvictOptions extends ConnectionOptions {
  readonly registrationId?: string;
}

/** `weir evict SERVICE INSTANCE`: removes an instance at once, even while expiry is frozen. */
export function defineEvict(command: Command, context: CliContext): void {
  withInstance(command).action(async (text: string, instanceId: string, options: EvictOptions) => {
    const lease = leaseOf(context, options, text, instanceId);
    const { registrationId } = await withApi(context, options, (api) => api.admin.evict({ lease }));
    const { namespace, service } = lease;
    if (options.output === "json") {
      printJson(context, { namespace, service, instance: instanceId, registrationId });
    } else {
      context.terminal.out(`evicted ${namespace}/${service} ${instanceId} (${registrationId})\n`);
    }
  });
}
