import { reloadableKeysOf } from "../../../shared/config/setting.ts";
import { agentSchema } from "../config/schema.ts";
import {
  type DependentSettings,
  planProxyReload,
  type ReloadPlan,
} from "../runtime/reload-plan.ts";
import type { ApplicationConfig } from "./config.ts";

/** `place` is not a setting: a pod learns its zone from a replica. */
const LIVE: readonly string[] = [...reloadableKeysOf(agentSchema.shape), "place"];

const DEPENDENTS: DependentSettings = {
  namespace: ["routes", "instances", "upstream", "tcp"],
  capture: ["instances", "captureAllow"],
  directAccess: ["instances"],
  closedPortsFile: ["instances"],
  tls: ["listen"],
  tokenFile: ["listen"],
};

/** @param fixed settings that are normally reloadable, but need a restart in this agent role */
export function planApplicationReload(
  running: ApplicationConfig,
  wanted: ApplicationConfig,
  fixed: readonly string[] = [],
): ReloadPlan<ApplicationConfig> {
  return planProxyReload(
    running,
    wanted,
    LIVE.filter((name) => !fixed.includes(name)),
    DEPENDENTS,
  );
}
