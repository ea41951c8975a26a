import { argumentsWithoutSecrets } from "../../shared/config/without-secrets.ts";
import type { Environment } from "../../shared/core/environment.ts";
import { FORWARDED_SIGNALS, JOB_CONTROL_SIGNALS, STOP_SIGNALS } from "../../shared/core/signals.ts";
import { isExecutable } from "../../shared/files/executable.ts";

const SHELL = "/bin/sh";

/** Shells may drop variables with names such as `discovery.type`, so such variables are packed into this one. */
const CARRIED = "WEIR_INIT_VARIABLES";

/** The real arguments. The shell cannot change its command line, so that has them without secrets. */
const ARGUMENTS = "WEIR_INIT_ARGUMENTS";

const SIGNALS = ["SIGHUP", ...STOP_SIGNALS, ...FORWARDED_SIGNALS, ...JOB_CONTROL_SIGNALS];

/** The init shell script. `wait` also reaps orphans, and is repeated because a trapped signal interrupts it. */
const INIT = `exec 3<&0
"$@" <&3 3<&- &
agent=$!
for signal in ${SIGNALS.map((name) => name.slice("SIG".length)).join(" ")}; do
  trap "interrupted=1; kill -s $signal $agent 2>/dev/null" $signal
done
while interrupted=; wait $agent; code=$?; [ -n "$interrupted" ]; do :; done
exit $code`;

/**
 * Ensures that orphans are reaped. PID 1 inherits all orphans, but Node cannot reap processes that it did not start. So
 * PID 1 replaces itself with a shell, which reruns the command line as a child, forwards signals and reaps orphans. In
 * that case, this function does not return.
 * @returns whether orphans are reaped; `false` for PID 1 in an image without a shell
 */
export function ensureReaper(env: Environment): boolean {
  if (process.pid !== 1) return true;
  if (process.execve === undefined || !isExecutable(SHELL)) return false;
  const carried = Object.entries(env).filter(([name]) => !/^[A-Za-z_]\w*$/.test(name));
  const shown = argumentsWithoutSecrets(process.argv.slice(1));
  const command = [process.execPath, ...process.execArgv, ...shown];
  return process.execve(SHELL, ["sh", "-c", INIT, "weir-init", ...command], {
    ...env,
    [CARRIED]: JSON.stringify(Object.fromEntries(carried)),
    [ARGUMENTS]: JSON.stringify(process.argv.slice(2)),
  });
}

/** The arguments of `weir` as they were before `ensureReaper`. */
export function originalArguments({ [ARGUMENTS]: carried }: Environment): string[] {
  return carried === undefined ? process.argv.slice(2) : (JSON.parse(carried) as string[]);
}

/** The environment as it was before `ensureReaper`. */
export function originalEnvironment(given: Environment): Environment {
  const { [CARRIED]: carried, [ARGUMENTS]: _arguments, ...env } = given;
  return carried === undefined ? env : { ...env, ...(JSON.parse(carried) as Environment) };
}
