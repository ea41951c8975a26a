import type { PersistedDocument } from "../../saved-body.ts";
import type { RegistryHttpHandler } from "../http/registry-http.ts";
import { ConsulAgent } from "./consul-agent.ts";
import { consulApi } from "./consul-api.ts";
import type { ConsulApiOptions } from "./consul-route.ts";
import { migrateLegacyConsulFile } from "./legacy-file.ts";
import { type ConsulPeers, TtlReportForwarder } from "./peer-reports.ts";
import { type ConsulManagerOptions, ConsulServiceManager } from "./service-manager.ts";

export interface ConsulListenerOptions
  extends ConsulManagerOptions,
    Pick<ConsulApiOptions, "softwareVersion" | "replicas" | "linearRegExp" | "datacenter"> {
  /** Omitted for a standalone replica. */
  readonly peers?: ConsulPeers | undefined;
  /** The state file `consul`. Omitted if there is no state directory. */
  readonly memory?: PersistedDocument | undefined;
}

export interface ConsulListener {
  readonly api: RegistryHttpHandler;
  stop(): Promise<void>;
}

/** Starts the Consul-compatible API, and restores the services of the previous run. */
export function openConsulListener(options: ConsulListenerOptions): ConsulListener {
  const { memory, peers, log } = options;
  if ((memory ?? peers) === undefined) {
    log.warn({}, "programs register with Consul once: give --state-dir, or a restart forgets them");
  }
  const serviceManager = new ConsulServiceManager(options);
  const cancelMigration = memory && migrateLegacyConsulFile(memory, serviceManager, options);
  const reports = new TtlReportForwarder(options, serviceManager, peers);
  const agent = new ConsulAgent(options, serviceManager, reports);
  return {
    api: consulApi({ ...options, agent, serviceManager, host: serviceManager.host }),
    async stop() {
      cancelMigration?.();
      reports.stop();
      serviceManager.stop();
    },
  };
}
