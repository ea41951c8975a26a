import { withTokenAddresses } from "../../identity/identity-fields.ts";
import { settingsError } from "../../shared/config/parse-settings.ts";
import { applicationConfig } from "./application/config.ts";
import { type AgentConfigInput, parseInput } from "./config/input.ts";
import {
  instanceFromServiceFlags,
  serviceFlagsSchema,
  withPortDerivedDefaults,
} from "./config/service-flags.ts";
import { type DockerConfig, dockerConfig, dockerSchema } from "./docker/config.ts";
import { gatewaySchema } from "./gateway/config.ts";
import { type MachineConfig, machineConfig } from "./machine/config.ts";
import { configWithOpenNames, type OwnNamespaces } from "./runtime/own-names.ts";
import { type SidecarConfig, sidecarConfig } from "./sidecar/config.ts";
import type { StandaloneConfig } from "./standalone/config.ts";

export type AgentConfig = StandaloneConfig | SidecarConfig | MachineConfig | DockerConfig;

/** The schemas from which the flags of `weir agent` and `weir gateway` are generated. */
export const SETTINGS_SCHEMAS = {
  agent: [serviceFlagsSchema, dockerSchema],
  gateway: [gatewaySchema],
} as const;

/** Reads the settings of `weir agent`, which select its role. @throws MeshError INVALID_ARGUMENT that lists every problem */
export function agentConfigFrom(input: AgentConfigInput): AgentConfig {
  const parsed = parseInput(dockerSchema, input);
  const origin = { ...parsed, env: input.env };
  const isDefault = (name: string): boolean => parsed.placeOf([name]) === "default";
  const { docker, programs, ...all } = withTokenAddresses(
    parsed.settings,
    isDefault("controlPlane"),
  );
  const joined = instanceFromServiceFlags(input.flags);
  if (docker !== undefined && all.refuseOutsideHosts) {
    const description =
      "cannot be used with --docker, because containers reach outside hosts without the agent; use a firewall";
    throw settingsError([{ path: ["refuseOutsideHosts"], description }], parsed.placeOf);
  }
  const build = ({ called, registered }: OwnNamespaces): AgentConfig => {
    // Each program or container calls names in the namespace of its own service.
    const machine = { ...all, namespace: registered };
    if (docker !== undefined)
      return dockerConfig(docker, machine, programs ?? [], origin, joined !== undefined);
    if (programs !== undefined)
      return machineConfig(machine, programs, origin, joined !== undefined);
    const named = { ...all, namespace: called };
    const { sidecar, ...settings } = joined
      ? withPortDerivedDefaults(joined, named, isDefault)
      : named;
    const config = applicationConfig(settings, origin, joined, registered);
    if (sidecar === undefined) return { ...config, role: "standalone" };
    const instances = joined ? [...settings.instances, joined] : settings.instances;
    return sidecarConfig(config, sidecar, instances);
  };
  if (!isDefault("namespace")) return build({ called: all.namespace, registered: all.namespace });
  const served = [...all.instances, ...(joined ? [joined] : [])].map(({ service }) => service);
  return configWithOpenNames(served, input.env, build);
}
