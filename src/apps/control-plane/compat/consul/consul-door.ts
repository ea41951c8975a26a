import { hostOf } from "../../../../core/model/host-port.ts";
import type { RegistryApi } from "../../../../ports/registry-http.ts";
import { ConsulAgent, type ConsulAgentOptions } from "./consul-agent.ts";
import { consulApi } from "./consul-api.ts";

export interface ConsulDoorOptions extends ConsulAgentOptions {
  readonly softwareVersion: string;
  /** Where others reach this machine, `host:port`; left out when only its own programs do. */
  readonly advertise?: string | undefined;
}

/** Consul's API and the agent behind it. */
export interface ConsulDoor {
  readonly api: RegistryApi;
  stop(): Promise<void>;
}

/** Lets programs that were written for Consul register and discover, with the services of the last run. */
export function openConsulDoor(options: ConsulDoorOptions): ConsulDoor {
  const { advertise = "127.0.0.1:0", memory, log } = options;
  if (memory === undefined) {
    log.warn({}, "programs register with Consul once: give --state-dir, or a restart forgets them");
  }
  const agent = new ConsulAgent(options);
  agent.start();
  const host = hostOf(advertise);
  return { api: consulApi({ ...options, agent, host }), stop: () => agent.stop() };
}
