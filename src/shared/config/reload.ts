import { isDeepStrictEqual } from "node:util";

/** The result of a reload: the names of changed settings that were applied, and of those that need a restart. */
export interface SettingsReloadResult {
  readonly applied: readonly string[];
  readonly needRestart: readonly string[];
  /** The components that failed to apply their new settings, each with the cause. */
  readonly failed?: readonly string[];
}

/**
 * Decides which changed settings a running program applies. The others keep their old values, so the next reload
 * reports them again.
 * @param live the settings that can change without a restart
 * @returns the settings to use after the reload
 */
export function planReload<Settings extends object>(
  running: Settings,
  wanted: Settings,
  live: readonly (keyof Settings)[],
): SettingsReloadResult & { readonly settings: Settings } {
  const names = [...new Set([...Object.keys(running), ...Object.keys(wanted)])] as (keyof Settings &
    string)[];
  const changed = names.filter((name) => !isDeepStrictEqual(running[name], wanted[name]));
  const applied = changed.filter((name) => live.includes(name));
  const settings = {
    ...running,
    ...Object.fromEntries(applied.map((name) => [name, wanted[name]])),
  };
  return { settings, applied, needRestart: changed.filter((name) => !live.includes(name)) };
}
