import type { SettingsReloadResult } from "../../../shared/config/reload.ts";
import { type CleanupStack, startWithCleanup } from "../../../shared/process/cleanup-stack.ts";
import { systemClock as clock } from "../../../shared/timing/system-clock.ts";
import { commandOnlySettings, warnOfIdleBlocking } from "../application/config.ts";
import { planApplicationReload } from "../application/reload-plan.ts";
import { rejectRoleChange } from "../application/running-agent.ts";
import { openMachinePorts } from "../closed-ports/io/open-machine-ports.ts";
import type { AgentConfig } from "../config.ts";
import type { ConfigChange } from "../runtime/change.ts";
import { adminListener } from "../runtime/io/admin-listeners.ts";
import { applyProcessLimits } from "../runtime/io/process-limits.ts";
import { ListenerSet } from "../runtime/listener-set.ts";
import { openRuntime, type RuntimeStartOptions } from "../runtime/open-runtime.ts";
import { withOwnNames } from "../runtime/own-names.ts";
import { isDefaultSetting } from "../runtime/settings.ts";
import type { MachineConfig, ProgramConfig } from "./config.ts";
import { openProgram } from "./open-program.ts";
import { machinePages, type ProgramView, programView } from "./pages.ts";
import { ProgramManager } from "./programs.ts";

/** Settings that the process reads only at startup. If one of them changes, a reload leaves all programs unchanged. */
const FIXED_FOR_ALL: readonly string[] = [
  "controlPlane",
  "stateDir",
  "tls",
  "tokenFile",
  "insecure",
  "logFormat",
];

export interface RunningMachine {
  readonly adminAddress: string;
  readonly isTls: boolean;
  programs(): ProgramView[];
  /** Returns why running entries are not ready. Entries that failed to start are excluded: waiting would not fix them. */
  whyNotReady(): string[];
  /**
   * Applies new settings. Resolves when removed instances have drained.
   * @param read reads the settings; a callback, so that the metrics also report an invalid file
   * @throws MeshError if an entry cannot apply its settings; all entries then stay unchanged
   */
  reload(read: () => AgentConfig): Promise<SettingsReloadResult>;
  stop(): Promise<void>;
}

/** @throws MeshError if the admin port or the identity cannot be opened, or no entry can start */
export function runMachine(
  config: MachineConfig,
  softwareVersion: string,
  options: RuntimeStartOptions = {},
): Promise<RunningMachine> {
  return startWithCleanup(options.signal, (cleanup) =>
    startMachine(config, softwareVersion, options, cleanup),
  );
}

async function startMachine(
  given: MachineConfig,
  version: string,
  { movesDefaultPorts = false, signal }: RuntimeStartOptions,
  cleanup: CleanupStack,
): Promise<RunningMachine> {
  const runtime = await openRuntime(given, version, { address: given.admin }, cleanup);
  const identity = runtime.joined?.identity;
  const first = withOwnNames(given, identity);
  const { log, security, changes } = runtime;
  const unused = commandOnlySettings(first);
  if (unused.length > 0) log.warn({ unused }, "these settings apply only to a command");
  let current = first;
  let isFileInForce = true;
  const configured = () =>
    current.programs.flatMap(({ join, instances }) => ((identity ?? join) ? instances : []));
  const portBlocker = openMachinePorts(first.closedPortsFile, configured, runtime, cleanup);
  const open = (config: ProgramConfig, own: CleanupStack) => {
    warnOfIdleBlocking(config, (identity ?? config.join) !== undefined, log);
    return openProgram(config, runtime, own, { traits: {}, portBlocker });
  };
  const programs = new ProgramManager(first.programs, {
    clock,
    random: Math.random,
    log,
    changes,
    open,
  });
  const pages = machinePages({
    version,
    config: () => current.sources,
    programs: () => programs.all,
    isFileInForce: () => isFileInForce,
  });
  const admin = new ListenerSet();
  const prepareAdmin = (config: MachineConfig, change: ConfigChange): void => {
    const mayMove = movesDefaultPorts && isDefaultSetting(config, "admin");
    admin.prepare(
      [adminListener(config, pages, { security, mayMove, isAnnounced: false })],
      change,
    );
    change.onCommit(() => {
      current = config;
    });
  };
  const prepare = async (
    wanted: AgentConfig,
    change: ConfigChange,
  ): Promise<SettingsReloadResult> => {
    rejectRoleChange(first.role, wanted.role);
    security.reload();
    const { programs: entries, sources } = wanted as MachineConfig;
    const plan = planApplicationReload(current, {
      ...wanted,
      programs: current.programs,
    } as MachineConfig);
    if (plan.needRestart.some((name) => FIXED_FOR_ALL.includes(name)))
      return { applied: [], needRestart: [...plan.needRestart, "programs"] };
    const shown = plan.settings.sources.map(
      (one) => (one.name === "programs" && sources.find(({ name }) => name === one.name)) || one,
    );
    prepareAdmin({ ...plan.settings, role: "machine", programs: entries, sources: shown }, change);
    const changed = await programs.prepare(entries, change);
    return {
      applied: [...plan.applied.filter((name) => name === "admin"), ...changed.applied],
      needRestart: [...new Set([...plan.needRestart, ...changed.needRestart])],
    };
  };

  await cleanup.open(
    () =>
      changes.apply((change) => prepareAdmin(first, change), { takeOver: first.takeOver, signal }),
    () => admin.close(),
  );
  cleanup.defer(() => programs.stop());
  await programs.start(signal);
  applyProcessLimits(runtime);
  return {
    get adminAddress() {
      return admin.addresses.get("admin") ?? "";
    },
    isTls: security.certificates !== undefined,
    programs: () => programs.all.map(programView),
    whyNotReady: () =>
      programs.all.flatMap(({ running }) => running?.application.proxy.whyNotReady() ?? []),
    async reload(read) {
      const { applied, needRestart } = await changes
        .apply((change) => prepare(withOwnNames(read(), identity), change))
        .catch((error: unknown) => {
          isFileInForce = false;
          throw error;
        });
      isFileInForce = needRestart.length === 0;
      const retried = await programs.startWaiting();
      return { applied: [...applied, ...retried.applied], needRestart, failed: retried.failed };
    },
    stop: cleanup.close,
  };
}
