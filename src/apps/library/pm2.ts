const DEFAULT_KILL_TIMEOUT_MS = 1_600;

/** Reads pm2's kill timeout. In fork and cluster mode, pm2 copies an application's settings into its environment. */
export function pm2KillTimeoutMs(
  env: Readonly<Record<string, string | undefined>>,
): number | undefined {
  if (env["pm_id"] === undefined) return undefined;
  return Number(env["kill_timeout"]) || Number(env["PM2_KILL_TIMEOUT"]) || DEFAULT_KILL_TIMEOUT_MS;
}
