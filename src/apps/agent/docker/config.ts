import { z } from "zod";
import { type SettingViolation, settingsError } from "../../../shared/config/parse-settings.ts";
import { setting } from "../../../shared/config/setting.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { DEFAULT_RESTART_HOLD_MS } from "../../../shared/core/restart-hold.ts";
import type { SettingsOrigin } from "../application/config.ts";
import type { AgentSettings } from "../config/schema.ts";
import {
  defaultProgramConfig,
  type MachineConfig,
  machineConfig,
  machineSchema,
  type ProgramConfig,
  type ProgramEntry,
} from "../machine/config.ts";
import { type BridgeSubnet, parseBridgeSubnet } from "./core/subnet.ts";

export const dockerSchema = machineSchema.extend({
  docker: setting(
    z.string().optional(),
    "<subnet> register this host's labelled Docker containers, and proxy their calls. The agent creates the Docker network weir-mesh with this subnet, for example 10.87.0.0/16; requires NET_ADMIN",
  ),
});

export interface DockerConfig extends Omit<MachineConfig, "role"> {
  readonly role: "docker";
  readonly docker: BridgeSubnet;
  readonly engineSocket: string;
  /** Returns the settings of a service's proxy, without instances. @throws MeshError */
  programOf(service: ServiceKey): ProgramConfig;
}

/** The settings that the labels of containers replace, or that need a proxy for a single application. */
const UNSUPPORTED = [
  "listen",
  "instances",
  "upstream",
  "tcp",
  "routes",
  "routeHosts",
  "capture",
  "captureAllow",
  "closedPortsFile",
  "workers",
  "workloadDir",
  "joinTokenFile",
  "takeOver",
  "restartSignal",
];

/** @throws MeshError INVALID_ARGUMENT that lists every problem with its location and its fix */
export function dockerConfig(
  subnet: string,
  given: AgentSettings,
  entries: readonly ProgramEntry[],
  origin: SettingsOrigin,
  hasJoinedInstance: boolean,
): DockerConfig {
  const settings = { ...given, restartHold: given.restartHold ?? DEFAULT_RESTART_HOLD_MS };
  const docker = parseBridgeSubnet(subnet);
  const [, engineSocket] =
    /^unix:\/\/(.+)$/.exec(origin.env["DOCKER_HOST"] || "unix:///var/run/docker.sock") ?? [];
  const violations: SettingViolation[] = [];
  const reject = (description: string, ...path: PropertyKey[]): void =>
    void violations.push({ path, description });
  if (docker === undefined)
    reject("must be an IPv4 network with a prefix of 16 to 24 bits, like 10.87.0.0/16", "docker");
  if (engineSocket === undefined)
    reject(
      "needs the Docker engine of this host, so DOCKER_HOST must be unset or start with unix://",
      "docker",
    );
  if (hasJoinedInstance)
    reject("cannot be used with --service; label the container instead", "docker");
  for (const name of UNSUPPORTED)
    if (origin.placeOf([name]) !== "default") reject("cannot be used with --docker", name);
  if (!["auto", "none"].includes(settings.metrics))
    reject("must be auto or none with --docker, because each service has its own port", "metrics");
  for (const [i, entry] of entries.entries())
    if (hasOwnPorts(entry))
      reject("takes only service, join, admin and metrics with --docker", "programs", i);
  if (docker === undefined || engineSocket === undefined || violations.length > 0)
    throw settingsError(violations, origin.placeOf);
  const machine = machineConfig(settings, entries, origin, false);
  return {
    ...machine,
    role: "docker",
    docker,
    engineSocket,
    programOf: (service) =>
      machine.programs.find(({ program }) => program === service) ??
      defaultProgramConfig(service, settings, origin),
  };
}

function hasOwnPorts({ listen, port, instances, upstream, tcp, routes }: ProgramEntry): boolean {
  return (
    (listen ?? port) !== undefined || [...instances, ...upstream, ...tcp, ...routes].length > 0
  );
}
