import { join } from "node:path";
import { openJoinedIdentity } from "../../../identity/joined-identity.ts";
import type { ServiceKey } from "../../../shared/core/names.ts";
import { interceptLog, type Log } from "../../../shared/log/log.ts";
import type { CleanupStack } from "../../../shared/process/cleanup-stack.ts";
import { openApplication } from "../application/open-application.ts";
import type { ConfigChange } from "../runtime/change.ts";
import {
  type ProcessRuntime,
  type ProxyOptions,
  withKnownReplicas,
} from "../runtime/open-runtime.ts";
import { type ProgramConfig, programDirName } from "./config.ts";
import type { OpenedProgram } from "./programs.ts";
import { requireSvid, ServiceIdentity } from "./service-identity.ts";

/** Opens a `programs` entry with its own identity, or else with the machine's identity. @throws MeshError */
export async function openProgram(
  given: ProgramConfig,
  machine: ProcessRuntime,
  cleanup: CleanupStack,
  role: Pick<ProxyOptions, "traits" | "portBlocker">,
): Promise<OpenedProgram> {
  const { program } = given;
  const log = logOf(program, machine.log);
  let own = await openJoinedIdentity(given, log, 0, cleanup.signal);
  let token = given.join;
  cleanup.defer(() => own?.stop());
  const joined = own ?? machine.joined;
  const member = joined && new ServiceIdentity(joined.identity, program);
  cleanup.defer(() => member?.stop());
  const cache = {
    ...machine.cache,
    path: join(machine.cache.path, "programs", programDirName(program)),
  };
  const options = { ...role, member, caller: program };
  const application = await openApplication(
    withKnownReplicas(given, joined),
    { ...machine, log, cache },
    options,
    cleanup,
  );

  /** Joins with a new token to replace the certificates of a running program, for example after a revocation. */
  const prepareJoin = async (
    wanted: ProgramConfig,
    identity: ServiceIdentity,
    change: ConfigChange,
  ): Promise<void> => {
    const [former, next] = [own, await openJoinedIdentity(wanted, log, 0)];
    if (next === undefined) return;
    change.onRollback(() => next.stop());
    requireSvid(next.identity, program);
    change.onCommit(() => {
      [own, token] = [next, wanted.join];
      identity.use(next.identity);
    });
    change.onRetire(() => former?.stop());
  };

  return {
    application,
    async reload(wanted, change) {
      if (member === undefined) return application.reload(wanted, change);
      const hasNewToken = wanted.join !== undefined && wanted.join !== token;
      if (hasNewToken) await prepareJoin(wanted, member, change);
      const reloaded = await application.reload({ ...wanted, join: given.join }, change);
      return hasNewToken ? { ...reloaded, applied: [...reloaded.applied, "join"] } : reloaded;
    },
  };
}

/** Adds the entry's name to every log line, except in the access log, which already names the caller. */
function logOf(program: ServiceKey, log: Log): Log {
  return interceptLog(log, (level, fields, message) => log[level]({ program, ...fields }, message));
}
