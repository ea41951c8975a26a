import { isDeepStrictEqual } from "node:util";
import { planReload, type Reloaded } from "../../../config/reload.ts";
import type { ProxyConfig } from "./settings.ts";

/** The configuration that a reload leads to, and what to tell the operator. */
export interface ReloadPlan<Config> extends Reloaded {
  readonly settings: Config;
}

/** Fields that are derived from a setting, with the name of that setting. */
const SETTING_OF: Readonly<Record<string, string>> = {
  subscribeAll: "subscribe",
  isControlPlaneDefault: "controlPlane",
  sparesUndeclared: "timeouts",
};

/** Reloadable settings that must wait while a field that they depend on needs a restart. */
export type Dependents = Readonly<Record<string, readonly string[]>>;

const DEPENDENTS: Dependents = {
  // Service names were completed with the new namespace.
  namespace: ["subscribe", "services"],
  subscribeAll: ["subscribe"],
  // A new address may be safe only with the new certificate or tokens.
  tls: ["admin"],
  tokenFile: ["admin"],
};

/**
 * Decides which of the wanted settings a running proxy takes.
 * @param live the settings that can change without a restart
 */
export function planProxyReload<Config extends ProxyConfig>(
  running: Config,
  wanted: Config,
  live: readonly string[],
  dependents: Dependents = {},
): ReloadPlan<Config> {
  const differs = (name: string): boolean =>
    !isDeepStrictEqual(running[name as keyof Config], wanted[name as keyof Config]);
  const held = [DEPENDENTS, dependents]
    .flatMap(Object.entries<readonly string[]>)
    .flatMap(([name, names]) => (differs(name) ? names : []));
  // Addresses that came from a join token are stored with the identity, so the token may change or go.
  const isDiscovered = running.isControlPlaneDefault && wanted.isControlPlaneDefault;
  const { controlPlane } = isDiscovered ? running : wanted;
  const { settings, applied, needRestart } = planReload(
    running,
    { ...wanted, controlPlane, sources: running.sources },
    live.filter((name) => !held.includes(name)) as (keyof Config)[],
  );
  const sources = running.sources.map((old) => {
    const isApplied = applied.includes(old.name.split(".")[0] ?? "");
    return (isApplied ? wanted.sources.find(({ name }) => name === old.name) : undefined) ?? old;
  });
  return {
    settings: { ...settings, sources },
    applied,
    needRestart: [...new Set(needRestart.map((name) => SETTING_OF[name] ?? name))],
  };
}
