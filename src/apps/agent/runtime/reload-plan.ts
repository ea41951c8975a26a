import { isDeepStrictEqual } from "node:util";
import { planReload, type SettingsReloadResult } from "../../../shared/config/reload.ts";
import type { ProxyConfig } from "./settings.ts";

export interface ReloadPlan<Config> extends SettingsReloadResult {
  readonly settings: Config;
}

/** Maps each derived configuration field to the name of the setting that it comes from. */
const SETTING_OF: Readonly<Record<string, string>> = {
  subscribeAll: "subscribe",
  isControlPlaneDefault: "controlPlane",
  sparesUndeclared: "timeouts",
};

/** Maps a configuration field to the reloadable settings that must wait while a change of that field awaits a restart. */
export type DependentSettings = Readonly<Record<string, readonly string[]>>;

const DEPENDENTS: DependentSettings = {
  // `subscribe` and `services` hold service names that were already qualified with the new namespace.
  namespace: ["subscribe", "services"],
  subscribeAll: ["subscribe"],
  // A new admin address may be safe only with the new certificate or tokens, which need a restart.
  tls: ["admin"],
  tokenFile: ["admin"],
};

/** @param live the settings that can change without a restart */
export function planProxyReload<Config extends ProxyConfig>(
  running: Config,
  wanted: Config,
  live: readonly string[],
  dependents: DependentSettings = {},
): ReloadPlan<Config> {
  const differs = (name: string): boolean =>
    !isDeepStrictEqual(running[name as keyof Config], wanted[name as keyof Config]);
  const held = [DEPENDENTS, dependents]
    .flatMap(Object.entries<readonly string[]>)
    .flatMap(([name, names]) => (differs(name) ? names : []));
  // Addresses from a join token are saved with the identity, so changing or removing the token needs no restart.
  const isDiscovered = running.isControlPlaneDefault && wanted.isControlPlaneDefault;
  const { controlPlane } = isDiscovered ? running : wanted;
  const { namesFor } = running;
  const { settings, applied, needRestart } = planReload(
    running,
    { ...wanted, controlPlane, sources: running.sources, namesFor },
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
